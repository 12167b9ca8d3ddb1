/**
 * Units as CoreOS's users wrote them, word for word, where a collection of them lies beside the project: all start as they
 * stand. Those that take each other's ports or names come one after the other.
 */
import { existsSync } from 'node:fs'
import { beforeEach, describe, expect, it } from 'vitest'
import { eachOnOne, fleetctl, fleetctlDone, freshCluster, theLab, untilPlaces } from '../e2e/scenario.ts'
import { balancerPort } from '../src/containers/images.ts'
import { hostAddress } from '../src/names.ts'
import { repositoryFolder } from '../src/repository.ts'
import { readUnitState } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { addressOf, filesIn, pageAt, storedAt, theOnePlaceOf } from './containers.ts'

const folder = `${repositoryFolder}/../shared/classic/units`
const files = existsSync(folder) ? filesIn(folder) : {}

describe.skipIf(!existsSync(folder))(
  'unit files of CoreOS users start unchanged (needs ../shared/classic, which is not in the repository)',
  () => {
    beforeEach(freshCluster)

    it('lint finds no error in any', async () => {
      const { code, stderr } = await fleetctl('lint --severity error .', { files })
      expect(code, stderr).toBe(0)
    })

    it('hello, apache and its sidekick, wordpress on mysql, nginx on a port', async () => {
      const units = ['hello', 'apache@1', 'apache_discovery@1', 'mysql@1', 'wordpress@1', 'nginx@8003']
      // wordpress@ is not told to wait until mysql@ has its container, and finds it at its second start.
      await fleetctlDone(`start --no-block ${units.join(' ')}`, { files })
      await untilPlaces(
        units.map((name) => `${name}.service`),
        'each on one machine',
        eachOnOne,
        60_000,
      )
      expect(await storedAt('/services/website/apache@1')).toContain('"port": 80')
      expect(await pageAt(`http://${addressOf(await theOnePlaceOf('apache1'))}/`)).toMatch(/^apache in /)
      expect(await theOnePlaceOf('wordpress1')).toBe(await theOnePlaceOf('mysql1'))
      expect(await pageAt(`http://${addressOf(await theOnePlaceOf('nginx8003'))}:8003/`)).toMatch(/^nginx in /)
    })

    it('myweb, a load balancer with its presence, units of specifiers, a global unit', async () => {
      await theLab().run('m1', ['etcdctl', 'set', '/ddapikey', 'example'])
      const units = ['myweb', 'nginx-lb@1', 'nginx-presence@1']
      await fleetctlDone(`start ${units.join(' ')} unitspec unitspec@1 monitoring`, { files })
      const names = units.map((name) => `${name}.service`)
      await untilPlaces(names, 'each on one machine', eachOnOne, 60_000)
      await untilPlaces(
        ['monitoring.service'],
        'monitoring on all machines',
        (places) => places['monitoring.service']?.length === 3,
        60_000,
      )
      expect(await storedAt('/instance1')).toBe('1')
      expect(await storedAt('/prefix')).toBe('unitspec')
      const presence = await theOnePlaceOf('nginx-presence-1')
      const id = await theLab().run(presence, [
        'docker',
        'inspect',
        '--format',
        '{{.Config.Hostname}}',
        'nginx-presence-1',
      ])
      await until(() => pageAt(`http://${hostAddress}:${balancerPort}/`), {
        what: 'a registration that was signed',
        timeoutMs: 30_000,
        is: (answer) => answer.includes(`LoadBalancerName=testlb&InstanceId=${id.trim()}`),
      })
    })

    it('apache by port, announced by a sidekick that checks first, and one that excludes others', async () => {
      const units = ['apacheupdateetcd@8001', 'apachet@8002', 'apachet-discovery@8002']
      await fleetctlDone(`start ${units.join(' ')}`, { files })
      const names = units.map((name) => `${name}.service`)
      await untilPlaces(names, 'each on one machine', eachOnOne, 60_000)
      const address = addressOf(await theOnePlaceOf('apachet.8002'))
      expect(await storedAt(`/services/apachet/${address}`)).toContain(`"ipv4_addr": ${address}`)
      // It writes lines as fast as it can and ignores TERM. Its client passes them on until systemd's 90 seconds are over.
      await fleetctlDone('start hello-conflicts', { files })
      await theOnePlaceOf('busybox1')
      await fleetctlDone('destroy hello-conflicts', { timeoutMs: 240_000 })
    })

    it('a socket in front of docker, a link that is taken down, the daemon itself as a unit of the machine', async () => {
      const lab = theLab()
      for (const { name } of lab.machines) {
        await lab.run(name, ['sh', '-c', 'ip link add eth1 type bridge; systemctl stop docker.socket docker'])
      }
      await fleetctlDone('start docker-tcp.socket down-eth1', { files })
      const [place = ''] =
        (await untilPlaces(['docker-tcp.socket'], 'the socket listens', eachOnOne))['docker-tcp.socket'] ?? []
      expect(await pageAt(`http://${addressOf(place)}:2375/_ping`)).toBe('OK')
      await until(
        () => Promise.all(lab.machines.map(({ name }) => lab.run(name, ['ip', '-br', 'link', 'show', 'eth1']))),
        {
          what: 'eth1 down on one machine',
          timeoutMs: 20_000,
          is: (links) => links.some((link) => / DOWN /.test(link)),
        },
      )
      await lab.run('m3', ['sh', '-c', 'cat > /etc/systemd/system/fleet.service'], {
        input: files['fleet.service'] ?? '',
      })
      const daemon = '#!/bin/sh\nexec /usr/local/bin/node /opt/cluster/fleetd.cjs\n'
      await lab.run('m3', ['sh', '-c', 'cat > /usr/bin/fleetd; chmod +x /usr/bin/fleetd'], { input: daemon })
      await lab.run('m3', ['sh', '-c', 'systemctl daemon-reload; systemctl stop fleetd; systemctl start fleet'])
      await until(() => readUnitState(lab, 'm3', 'fleet.service'), {
        what: 'fleet.service active',
        timeoutMs: 20_000,
        is: ({ activeState }) => activeState === 'active',
      })
    })
  },
)

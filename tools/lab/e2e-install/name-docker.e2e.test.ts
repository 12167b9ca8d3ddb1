/** Names on packaged machines with docker: through a move, an outage of the store, a stop of fleetd and a reboot. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import type { GuideLab } from './guide.ts'
import {
  askOnOwnNetwork,
  clients,
  doctor,
  openNamesCluster,
  readAnswers,
  startOnOwnNetwork,
  testNamesWith,
  upstream,
} from './names-lab.ts'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openNamesCluster('docker')
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

testNamesWith('docker', () => cluster)

it.each(clients)("a container on a network of docker's own resolves all names on %s", async (machine) => {
  await cluster.sh(machine, `${startOnOwnNetwork('docker')}\n${askOnOwnNetwork('docker')}; docker rm --force peer`)
})

it('no answer changes in two minutes without the store, nor when fleetd and the name server stop', async () => {
  const { sh } = cluster
  const before = await readAnswers(cluster)
  await sh('m1', 'systemctl stop fleetd.socket fleetd.service; sleep 100')
  for (const machine of clients)
    await sh(machine, 'systemctl stop fleetd.socket fleetd.service; systemctl restart fleet-dns.service; sleep 10')
  for (const machine of [...clients, 'm1']) await sh(machine, 'systemctl start --no-block fleetd.service')
  await until(() => sh('m1', 'fleetctl list-units --no-legend || true'), {
    what: 'all units are reported again',
    timeoutMs: 90_000,
    everyMs: 2000,
    is: (list) => list.match(/running/g)?.length === 3,
  })
  expect(await readAnswers(cluster)).toEqual(before)
})

it('doctor names a firewall between containers and the name server', async () => {
  await cluster.sh(
    'm2',
    `nft 'add table inet test; add chain inet test input { type filter hook input priority 0; }'
    nft add rule inet test input iifname docker0 udp dport 53 drop`,
  )
  const { hint = '' } = (await doctor(cluster, 'm2')).find(({ kind }) => kind === 'container-firewall') ?? {}
  expect(await cluster.sh('m2', `${hint.split(': ').at(-1)}; nft delete table inet test`)).toContain('dport 53 drop')
})

it.each(clients)('%s resolves all names after a reboot, also without fleetd', async (machine) => {
  await cluster.sh(machine, 'systemctl disable fleetd.service')
  await cluster.lab.reboot(machine)
  expect(await cluster.sh(machine, `getent hosts ${upstream.name}; dig web.cluster.internal`)).toMatch(
    /^192\.0\.2\.80 .*status: NOERROR/s,
  )
  expect(await cluster.sh(machine, 'systemctl --failed --no-legend; journalctl --boot')).not.toMatch(
    /ordering cycle|fleet-dns.* failed/i,
  )
})

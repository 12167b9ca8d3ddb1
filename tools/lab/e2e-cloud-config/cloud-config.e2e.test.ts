/**
 * Machines that nothing has been set up on but the units of docs/cloud-config.md: documents make a cluster of them. Those of
 * CoreOS's users are taken word for word, but for addresses, the discovery registry and the certificates.
 */
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { bringUpCluster } from '../src/cluster.ts'
import { type Lab, takeDown } from '../src/lab.ts'
import { labNames, storeUrl } from '../src/names.ts'
import { streamProgress } from '../src/progress.ts'
import { programs, repositoryFolder } from '../src/repository.ts'
import { until } from '../src/until.ts'

const names = labNames(process.env, 'e2ecc')
const progress = streamProgress(process.stderr)
const blocks = readMarkedBlocks('cloud-config.md')
const classic = `${repositoryFolder}/../shared/classic/cloud-config`
const members = ['m1', 'm2', 'm3']

let lab: Lab

const script = (program: string): string => `#!/bin/sh\nexec /usr/local/bin/node /opt/cluster/${program}.cjs "$@"\n`
const scripts = {
  cloudinit: script('cloudinit'),
  fleetd: script('fleetd').replace('"$@"', '--config=/dev/null "$@"'),
  flanneld: script('flanneld'),
  kvd: script('kvd'),
  cactl: script('cactl'),
}

async function write(machine: string, path: string, text: string, mode = '644'): Promise<void> {
  await lab.run(machine, ['sh', '-c', 'mkdir -p "$(dirname "$1")"; cat > "$1"; chmod "$2" "$1"', 'sh', path, mode], {
    input: text,
  })
}

/** A machine as it was before its document. */
async function forget(machine: string): Promise<void> {
  const units = 'fleet flanneld etcd2'
  const files = '/var/lib/etcd2 /run/systemd/system/*.service.d /var/lib/coreos-cloudinit'
  await lab.run(machine, ['sh', '-c', `systemctl stop ${units}; rm -rf ${files}; systemctl daemon-reload`])
}

/** A registry of its own for each cluster; gives its address. */
const newRegistry = async (): Promise<string> =>
  (await lab.run('m1', ['bash', '-e'], { input: `REGISTRY=${storeUrl}\n${blocks.get('procedure:registry')}` })).trim()

const cloudinit = (machine: string, path: string) => lab.exec(machine, ['cloudinit', `--from-file=${path}`])

/** Applies a document, and again: the second time there is nothing to do. */
async function apply(machine: string, text: string): Promise<void> {
  await write(machine, '/root/document.yaml', text)
  expect(await cloudinit(machine, '/root/document.yaml')).toMatchObject({ code: 0 })
  expect(await cloudinit(machine, '/root/document.yaml')).toMatchObject({ code: 0, stdout: 'nothing to change\n' })
}

/** What a member or a proxy knows of the cluster. */
const membersSeenBy = async (machine: string): Promise<number> => {
  const { stdout } = await lab.exec(machine, ['etcdctl', '--endpoints=http://127.0.0.1:2379', 'member', 'list'])
  return stdout.split('\n').filter((line) => line.includes('peerURLs=')).length
}

const machinesSeenBy = async (machine: string): Promise<number> =>
  (await lab.exec(machine, ['fleetctl', 'list-machines', '--no-legend'])).stdout
    .split('\n')
    .filter((line) => line !== '').length

const eventually = (what: string, look: () => Promise<number>, wanted: number): Promise<number> =>
  until(look, { what, timeoutMs: 120_000, everyMs: 500, is: (found) => found === wanted })

beforeAll(async () => {
  const options = { machines: 5, programs, environment: process.env, engine: 'docker', ownerPid: process.pid } as const
  lab = await bringUpCluster(names, options, progress)
  const folder = `${names.runtimeFolder}/programs`
  for (const app of ['cloudinit', 'cactl']) cpSync(`${repositoryFolder}/apps/${app}/dist`, folder, { recursive: true })
  for (const { name } of lab.machines) {
    // The lab's own cluster goes, and its way to the store.
    await lab.run(name, ['systemctl', 'stop', 'fleetd', 'etcd2.socket', 'etcd2.service'])
    for (const [program, text] of Object.entries(scripts)) await write(name, `/usr/bin/${program}`, text, '755')
    for (const [mark, text] of blocks) {
      if (mark.startsWith('unit:')) await write(name, `/etc/systemd/system/${mark.slice('unit:'.length)}`, text)
    }
    await lab.run(name, ['systemctl', 'daemon-reload'])
  }
})

afterAll(async () => {
  await takeDown(names, progress)
})

it('cloud-config: the blocks of docs/cloud-config.md make a cluster of one machine, and the second time nothing', async () => {
  await write('m5', '/root/first.yaml', blocks.get('document:first.yaml') ?? '')
  const script = `cd /root\n${blocks.get('procedure:apply')}`
  const { code, stdout, stderr } = await lab.exec('m5', ['bash', '-e'], { input: script })
  expect([code, stderr]).toEqual([0, ''])
  expect(stdout).toMatch(/start fleet\.service\nnothing to change\n$/)
  await eventually('a machine seen by m5', () => machinesSeenBy('m5'), 1)
  await forget('m5')
})

it('cloud-config: three members by a list', async () => {
  // The guide's network is a private one; the lab has its own.
  const text = (blocks.get('document:member.yaml') ?? '').replaceAll('10.0.0.', '172.30.0.')
  await Promise.all(
    members.map(async (name) => {
      await write(name, '/root/list.yaml', text)
      expect(await cloudinit(name, '/root/list.yaml')).toMatchObject({ code: 0, stderr: '' })
    }),
  )
  for (const name of members) {
    await eventually(`three members seen by ${name}`, () => membersSeenBy(name), 3)
    await eventually(`three machines seen by ${name}`, () => machinesSeenBy(name), 3)
  }
  for (const name of members) await forget(name)
})

describe.skipIf(!existsSync(classic))(
  'documents of CoreOS users (needs ../shared/classic, which is not in the repository)',
  () => {
    const addresses = (text: string): string => text.replaceAll(/172\.17\.8\.10(\d)/g, '172.30.0.1$1')
    let registry = ''
    const document = (file: string): string =>
      addresses(readFileSync(`${classic}/${file}`, 'utf8')).replace(/https:\/\/discovery\.etcd\.io\/\w+/, registry)

    it('cloud-config: three machines find each other, and run fleet, flannel and a container', async () => {
      registry = await newRegistry()
      const text = document('1-discovery-flannel-redis.yaml')
      for (const name of members) await write(name, '/var/lib/coreos-install/user_data', text)
      // As at the boot.
      await Promise.all(members.map((name) => lab.run(name, ['systemctl', 'start', 'cloudinit'])))
      for (const name of members) {
        await eventually(`three members seen by ${name}`, () => membersSeenBy(name), 3)
        await eventually(`three machines seen by ${name}`, () => machinesSeenBy(name), 3)
        await until(() => lab.exec(name, ['docker', 'ps', '--format', '{{.Image}}']), {
          what: `redis on ${name}`,
          timeoutMs: 120_000,
          is: ({ stdout }) => stdout.includes('redis'),
        })
        const again = await cloudinit(name, '/var/lib/coreos-install/user_data')
        expect(again).toMatchObject({ code: 0, stdout: 'nothing to change\n' })
      }
      expect(await lab.run('m1', ['cat', '/home/core/.ssh/authorized_keys'])).toContain('core@example.com')
    })

    it('cloud-config: a fourth member joins, and workers reach the store through a proxy', async () => {
      await lab.run('m1', ['etcdctl', 'member', 'add', 'core-04', 'http://172.30.0.14:2380'])
      await apply('m4', document('4-join-existing.yaml'))
      await eventually('four members seen by m4', () => membersSeenBy('m4'), 4)
      await apply('m5', document('2-worker-static-proxy.yaml'))
      await eventually('five machines seen by m5', () => machinesSeenBy('m5'), 5)
      expect(await lab.run('m1', ['fleetctl', 'list-machines'])).toContain('role=services')
    })

    it('cloud-config: who comes after the last member is a proxy', async () => {
      await forget('m5')
      await apply('m5', document('3-worker-discovery-proxy.yaml'))
      await eventually('five machines seen by m5', () => machinesSeenBy('m5'), 5)
    })

    it('cloud-config: a member of its own, with a drop-in among the files', async () => {
      await forget('m5')
      await apply('m5', document('5-secure.yaml'))
      await until(() => lab.exec('m5', ['curl', '--silent', 'http://172.30.0.15:2379/health']), {
        what: 'a member that is well',
        timeoutMs: 60_000,
        is: ({ stdout }) => stdout.includes('true'),
      })
      expect(await lab.run('m5', ['systemctl', 'show', '--property=Environment', 'etcd2'])).toContain(
        'ETCD_NAME=core-01',
      )
    })

    it('cloud-config: the same with real certificates and https lets in only clients that have one', async () => {
      await forget('m5')
      const make = `cd /root; export CACTL_PASSPHRASE=lab; cactl init; cactl new-cert --ip 172.30.0.15 m5; cactl sign m5
      cactl export --insecure m5 | tar xf -; cactl chain > ca.crt`
      await lab.run('m5', ['sh', '-ec', make])
      let text = document('5-secure.yaml').replaceAll('client-urls: http:', 'client-urls: https:')
      for (const file of ['ca.crt', 'm5.crt', 'm5.key.insecure']) {
        const pem = await lab.run('m5', ['cat', `/root/${file}`])
        text = text.replace(/-----BEGIN.*\n +-----END.*/, pem.trim().replaceAll('\n', '\n      '))
      }
      await apply('m5', text)
      const ask = (...more: readonly string[]) =>
        lab.exec('m5', ['curl', '--fail', '--cacert', '/root/ca.crt', ...more, 'https://172.30.0.15:2379/v2/keys'])
      await until(() => ask('--cert', '/root/m5.crt', '--key', '/root/m5.key.insecure'), {
        what: 'an answer over TLS',
        is: ({ code }) => code === 0,
      })
      expect((await ask()).code).not.toBe(0)
    })

    it('cloud-config: a drop-in for docker restarts it once', async () => {
      await write('m5', '/root/docker.yaml', document('6-docker-proxy-dropin.yaml'))
      expect(await cloudinit('m5', '/root/docker.yaml')).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('restart docker.service\n'),
      })
      expect(await lab.run('m5', ['systemctl', 'show', '--property=Environment', 'docker'])).toContain('HTTP_PROXY=')
      expect((await cloudinit('m5', '/root/docker.yaml')).stdout).toBe('nothing to change\n')
    })
  },
)

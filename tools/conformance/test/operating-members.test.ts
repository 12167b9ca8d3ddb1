/** The procedures of the operating guide for several members, as they stand there: the life of one cluster. */

import { join } from 'node:path'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { clusterTimeoutFlags } from '../src/server-process.ts'
import { createHost, guideBlocks, type Host, procedure } from './guide.ts'

type Machine = Host & { readonly name: string; readonly peerUrl: string }

const hosts: Host[] = []
afterAll(() => Promise.all(hosts.map((host) => host[Symbol.asyncDispose]())))

const used = new Set<string>()
function step(name: string): string {
  used.add(`procedure:member-${name}`)
  return procedure(`member-${name}`)
}

async function on(machine: Machine, script: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
  const { exit, stdout, stderr } = await machine.run(script, {
    NAME: machine.name,
    PEER_URL: machine.peerUrl,
    ...variables,
  })
  expect({ exit, stderr }, machine.journal().slice(-1500)).toEqual({ exit: 0, stderr: '' })
  return stdout
}

async function newMachine(name: string): Promise<Machine> {
  const machine = { ...(await createHost(clusterTimeoutFlags)), name, peerUrl: `http://127.0.0.1:${await freePort()}` }
  hosts.push(machine)
  await on(machine, step('settings'))
  return machine
}

const asking = ({ url }: Machine) => ({ ETCDCTL_ENDPOINTS: url })
const kill = 'kill -9 "$(cat "$HOST/pid")"\nsystemctl stop kvd 2> /dev/null\n'
const wipe = 'rm -r "$DATA"\n'
const ask = async (url: string, method = 'GET'): Promise<string> => (await fetch(url, { method })).text()

/** All keys that the store has acknowledged. */
let written: readonly string[] = []

/** These are the members, all vote, a write succeeds, and each has all that was written. */
async function expectCluster(...members: readonly Machine[]): Promise<void> {
  const key = `/k${written.length}`
  await expect.poll(() => ask(`${members.at(-1)?.url}/v2/keys${key}?value=1`, 'PUT')).toContain('"action":"set"')
  written = [...written, key]
  for (const { url, peerUrl } of members) {
    await expect
      .poll(async () => (await ask(`${url}/v2/keys?quorum=true`)).match(/\/k\d+/g)?.sort())
      .toEqual(written.toSorted())
    const listed = (await ask(`${url}/v2/members`)).match(/http:[^"]+/g)
    expect(listed?.sort()).toEqual(members.flatMap((one) => [one.url, one.peerUrl]).sort())
    await expect.poll(async () => JSON.parse(await ask(`${peerUrl}/status`)).voters).toHaveLength(members.length)
  }
}

let a: Machine
let b: Machine
let c: Machine
let worker: Machine
beforeAll(async () => {
  ;[a, b, c, worker] = await Promise.all([newMachine('a'), newMachine('b'), newMachine('c'), newMachine('worker')])
})

it('three members and a proxy meet at a discovery URL, and need it no more', async () => {
  const registry = await newMachine('registry')
  const cluster = { CLUSTER: `ETCD_DISCOVERY=${await on(registry, `systemctl start kvd\n${step('discovery')}`)}` }
  await Promise.all([a, b, c].map((machine) => on(machine, step('start'), cluster)))
  await on(worker, `echo ETCD_PROXY_REFRESH_INTERVAL=500 >> "$ENVIRONMENT_FILE"\n${step('proxy')}`, cluster)
  await on(registry, 'systemctl stop kvd')
  await expectCluster(a, b, c)
})

it('a member that has lost its disk is replaced under its name and address', async () => {
  await on(a, kill + wipe)
  await expect.poll(() => ask(`${b.url}/v2/keys?quorum=true`)).toContain('/k0')
  await on(b, step('remove'), { OLD: a.name })
  await on(a, step('add'), asking(b))
  await expectCluster(a, b, c)
})

it('a member moves by add and remove', async () => {
  const old = b
  b = await newMachine('b2')
  await on(b, step('add') + step('remove'), { ...asking(a), OLD: old.name })
  await expect.poll(old.journal).toContain('permanently removed')
  await expectCluster(a, c, b)
})

it('a member moves with its directory', async () => {
  const archive = { ARCHIVE: join(c.folder, 'data.tar.gz') }
  await on(c, step('move-out'), archive)
  await expect.poll(() => ask(`${a.url}/v2/keys?quorum=true`)).toContain('/k0')
  c = await newMachine('c')
  await on(c, step('move-in'), { ...archive, ...asking(a) })
  await expectCluster(a, b, c)
})

it('the proxy has followed them, and starts again without the registry', async () => {
  await expect.poll(() => ask(`${worker.url}/v2/config/local/proxy`)).toContain(c.url)
  await on(worker, 'systemctl restart kvd')
  await expect.poll(() => ask(`${worker.url}/v2/keys?quorum=true`)).toContain('/k3')
  await on(worker, 'systemctl stop kvd')
})

it('all members get new addresses at once', async () => {
  await Promise.all([a, b, c].map((machine) => on(machine, 'systemctl stop kvd')))
  const moved = async (machine: Machine) => ({ ...machine, peerUrl: `http://127.0.0.1:${await freePort()}` })
  ;[a, b, c] = await Promise.all([moved(a), moved(b), moved(c)])
  const cluster = {
    CLUSTER: `ETCD_INITIAL_CLUSTER=${[a, b, c].map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
  }
  await Promise.all([a, b, c].map((machine) => on(machine, step('settings') + step('readdress'), cluster)))
  await expectCluster(a, b, c)
})

it('two of three are lost: the third goes on, turns an old member away, and takes a new one', async () => {
  await Promise.all([on(a, kill), on(b, kill)])
  await on(c, step('alone'))
  await expectCluster(c)
  // The word of one member does not end it, so the start waits until the operator stops it.
  const starting = a.run('systemctl start kvd')
  await expect.poll(a.journal).toContain('this member may have been removed')
  await Promise.all([on(a, 'systemctl stop kvd'), starting])
  await on(a, wipe + step('add'), asking(c))
  await expectCluster(c, a)
})

it('the backup of one member restores the cluster, which then survives a power cut', async () => {
  await on(a, procedure('backup'))
  await expect.poll(() => ask(`${a.url}/v2/keys/k99?value=after-the-backup`, 'PUT')).toContain('"action":"set"')
  await on(c, 'systemctl stop kvd')
  await on(a, procedure('restore') + step('restored'))
  await on(b, wipe + step('add'), asking(a))
  await expectCluster(a, b)
  await Promise.all([a, b].map((machine) => on(machine, kill)))
  await Promise.all([a, b].map((machine) => on(machine, 'systemctl start kvd')))
  await expectCluster(a, b)
})

it('a saved snapshot restores three members, or one, with the keys of both APIs', async () => {
  const machines = await Promise.all([newMachine('x'), newMachine('y'), newMachine('z')])
  const [x, y, z] = machines
  const members = machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()
  const variables = {
    SNAPSHOT: join(x.folder, 'saved.db'),
    MEMBERS: members,
    CLUSTER: `ETCD_INITIAL_CLUSTER=${members}`,
  }
  const onAll = (script: string) => Promise.all(machines.map((machine) => on(machine, script, variables)))
  await onAll(step('start'))
  await on(y, `kvctl v3 put key saved\nkvctl set /old saved\n${step('snapshot-save')}kvctl v3 put key later`, variables)

  await onAll('systemctl stop kvd')
  await onAll(`exec 2> /dev/null\n${step('snapshot-restore')}`)
  const read = 'kvctl v3 get key --print-value-only\nkvctl get --quorum /old'
  expect(await onAll(read)).toEqual(machines.map(() => 'saved\nsaved\n'))
  expect((await on(z, 'kvctl v3 member list')).match(/ started, /g)).toHaveLength(3)
  const status = async () => JSON.parse(await ask(`${z.url}/status`))
  await expect.poll(async () => (await status()).comparedIndex).toBeGreaterThan(0)
  await on(x, kill)
  await on(y, 'until kvctl v3 put key new 2> /dev/null; do :; done')
  await on(x, 'systemctl start kvd')
  expect(await onAll(read)).toEqual(machines.map(() => 'new\nsaved\n'))
  await onAll('systemctl stop kvd')

  const alone = await newMachine('alone')
  const restore = 'kvctl v3 snapshot restore "$SNAPSHOT" --data-dir "$DATA" 2> /dev/null\nsystemctl start kvd\n'
  expect(await on(alone, restore + read, variables)).toBe('saved\nsaved\n')
  expect(await on(alone, 'kvctl v3 member list')).toContain(`, started, alone, ${alone.peerUrl}, `)
})

it('the guide has no other procedure for members', () =>
  expect([...guideBlocks().keys()].filter((mark) => mark.startsWith('procedure:member-') && !used.has(mark))).toEqual(
    [],
  ))

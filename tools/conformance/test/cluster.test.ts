/** A cluster of real processes: members come, go, and lose their disks. With Debian's etcdctl where it is there. */
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  clusterTimeoutFlags,
  kvdCommand,
  type ServerProcess,
  startCluster,
  startServer,
} from '../src/server-process.ts'

const root = resolve(import.meta.dirname, '../../..')
const [program = '', script = ''] = kvdCommand(root)
const hasEtcdctl = spawnSync('etcdctl', ['--version']).status === 0
const control = hasEtcdctl ? ['etcdctl'] : [process.execPath, join(root, 'apps/kvctl/dist/etcdctl.cjs')]
// A busy machine takes its time.
const timeoutFlags = ['--timeout', '60s', '--total-timeout', '120s']

let folder = ''
let servers: readonly ServerProcess[] = []
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'cluster-members-'))
  const flags = ['--strict-reconfig-check', ...clusterTimeoutFlags]
  servers = await startCluster(3, { command: kvdCommand(root), folder, flags })
})
afterAll(async () => {
  await Promise.all(servers.map(({ stop }) => stop()))
  rmSync(folder, { recursive: true, force: true })
})

const ctl = (...words: string[]): string => {
  const [command = '', ...first] = control
  // Always the same member: another one may not have heard of the last change yet.
  const endpoints = servers[0]?.clientUrl
  const env = { PATH: process.env['PATH'], ETCDCTL_API: '2', ETCDCTL_ENDPOINTS: endpoints }
  const { status, stdout, stderr } = spawnSync(command, [...first, ...timeoutFlags, '--no-sync', ...words], {
    env,
    encoding: 'utf8',
  })
  expect([status, stderr]).toEqual([0, ''])
  return stdout
}

it('a member joins, is removed, and ends without a failure, also when it is started again', async () => {
  const [peerUrl, clientUrl] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
  const added = ctl('member', 'add', 'late', peerUrl)
  const [, id = ''] = /ID ([0-9a-f]+) to/.exec(added) ?? []
  const [, cluster = ''] = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(added) ?? []
  const flags = [
    ...['--name', 'late', '--data-dir', join(folder, 'late'), '--initial-cluster', cluster],
    ...['--initial-cluster-state', 'existing', '--initial-advertise-peer-urls', peerUrl, '--listen-peer-urls', peerUrl],
    ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
  ]
  const run = (): Promise<readonly [code: number | null, log: string]> =>
    new Promise((settle) => {
      const child = execFile(program, [script, ...flags, ...clusterTimeoutFlags], (_, __, log) =>
        settle([child.exitCode, log]),
      )
    })
  const ended = run()
  ctl('set', '/before', '1')
  await expect
    .poll(() => ctl('member', 'list'))
    .toMatch(new RegExp(`^${id}: name=late .* clientURLs=${clientUrl} `, 'm'))
  // It is listed a moment before it listens.
  const read = (): Promise<string> => fetch(`${clientUrl}/v2/keys/before?quorum=true`).then((answer) => answer.text())
  await expect.poll(() => read().catch(String)).toContain('"value":"1"')
  ctl('member', 'remove', id)
  const gone = [0, expect.stringContaining('the member has been permanently removed from the cluster')]
  expect(await ended).toEqual(gone)
  // etcd's end-to-end tests wait for this line on every member, also on one that has never led.
  expect((await ended)[1]).toContain('set the initial cluster version to 2.3')
  expect(await run()).toEqual(gone)
  await expect.poll(() => ctl('cluster-health')).toContain('cluster is healthy')
})

it('--strict-reconfig-check refuses so many new members that those that run would be no majority (docs/rules/raft.md §5.4)', async () => {
  const add = async (): Promise<readonly [status: number, id: string]> => {
    const [{ clientUrl } = { clientUrl: '' }] = servers
    const answer = await fetch(`${clientUrl}/v2/members`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ peerURLs: [`http://127.0.0.1:${await freePort()}`] }),
    })
    const member = JSON.parse(await answer.text())
    return [answer.status, member.id]
  }
  const [first, second, third] = [await add(), await add(), await add()]
  expect([first[0], second[0], third[0]]).toEqual([201, 201, 500])
  ctl('member', 'update', first[1], `http://127.0.0.1:${await freePort()}`)
  for (const [, id] of [first, second]) ctl('member', 'remove', id)
})

it('two of three are permanently gone: the third one goes on alone, with everything, and stays so', async () => {
  ctl('set', '/kept', 'yes')
  const [left] = servers
  const written = (await fetch(`${left?.clientUrl}/v2/keys/kept?quorum=true`)).status
  await Promise.all(servers.map(({ stop }) => stop('SIGKILL')))
  const options = { command: kvdCommand(root), folder: join(folder, 'n0') }
  for (const flags of [['--force-new-cluster'], []]) {
    await using alone = await startServer({ ...options, flags })
    const kept = await (await fetch(`${alone.clientUrl}/v2/keys/kept?quorum=true`)).text()
    const { members } = JSON.parse(await (await fetch(`${alone.clientUrl}/v2/members`)).text())
    expect([written, JSON.parse(kept).node.value, members.length]).toEqual([200, 'yes', 1])
  }
})

it('a second member that counts at once can still join when the first one has lost its majority by it', async () => {
  await using first = await startServer({ command: kvdCommand(root), folder: join(folder, 'first') })
  const peerUrl = `http://127.0.0.1:${await freePort()}`
  await fetch(`${first.clientUrl}/v2/keys/a?value=before`, { method: 'PUT' })
  await fetch(`${first.clientUrl}/v2/members`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ peerURLs: [peerUrl] }),
  })
  await expect
    .poll(async () => (await fetch(`${first.clientUrl}/v2/members/leader`)).text())
    .toContain('During election')
  await using second = await startServer({
    command: kvdCommand(root),
    folder: join(folder, 'second'),
    cluster: { peerUrls: [first.peerUrl, peerUrl], at: 1 },
    flags: ['--initial-cluster-state', 'existing'],
  })
  expect(await (await fetch(`${second.clientUrl}/v2/keys/a`)).text()).toContain('before')
})

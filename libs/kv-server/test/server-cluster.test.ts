/** Clusters of whole servers, with real disks and sockets, as separate processes would run them. */
// The numbers in names of tests are those of docs/rules/raft.md.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createHttpClient } from '@cluster/http'
import { type BuiltEntries, buildEntries } from '@cluster/testing/support/build-entries'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { MemberSettings } from '../src/bootstrap.ts'
import { fetchClusterToJoin } from '../src/join-cluster.ts'
import { openServer, type Server } from '../src/server.ts'

/** An election takes its time on a busy machine. */
const proposalTimeoutMs = 60_000

let built: BuiltEntries
let directory: string
beforeAll(async () => {
  built = await buildEntries(import.meta.url, { worker: '../src/worker.ts' })
  directory = await mkdtemp(join(tmpdir(), 'kv-server-test-'))
})
afterAll(async () => {
  await built[Symbol.asyncDispose]()
  await rm(directory, { recursive: true, force: true })
})

it('§5.7 three servers are one store; two go on when one ends, and refuse it with an empty disk', async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const founders = ports.map((port) => [`http://127.0.0.1:${port}`])
  const start = (at: number): Promise<Server> =>
    openServer({
      directory: join(directory, `member-${at}`),
      listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port: 0 } }],
      member: { name: `m${at}`, peerUrls: founders[at] ?? [], founders },
      peerPort: { listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port: ports[at] ?? 0 } }] },
      workerFile: built.file('worker'),
      segmentSizeBytes: 1024 * 1024,
      proposalTimeoutMs,
    })
  const servers = await Promise.all([0, 1, 2].map(start))
  for (const [at, { kv }] of servers.entries()) expect(await kv.put(`/from-${at}`, 'x')).toMatchObject({ ok: true })
  const leader = servers.findIndex(({ replica }) => replica.status.isLeader)
  await servers[leader]?.close(100)
  const left = servers.filter((_, at) => at !== leader)
  for (const { kv } of left) expect(await kv.put('/after', 'x')).toMatchObject({ ok: true })
  // It finds everything that it missed.
  await using again = await start(leader)
  await again.kv.put('/again', 'x')
  expect((await again.kv.range('/')).entries.map(({ key }) => key)).toEqual([
    '/after',
    '/again',
    '/from-0',
    '/from-1',
    '/from-2',
  ])
  // With an empty disk it has forgotten its votes: nobody lets it vote again, however often it starts.
  await again.close(100)
  await rm(join(directory, `member-${leader}`), { recursive: true })
  for (let times = 0; times < 2; times += 1) {
    await expect(start(leader)).rejects.toMatchObject({ code: 'kv-server/lost-log' })
  }
  for (const { kv } of left) expect(await kv.put('/without', 'x')).toMatchObject({ ok: true })
  await Promise.all(left.map((server) => server.close(100)))
})

it('a store that was alone takes in another one, which has everything then', async () => {
  const ports = await Promise.all([freePort(), freePort()])
  const urls = ports.map((port) => `http://127.0.0.1:${port}`)
  const common = { listen: [], workerFile: built.file('worker'), segmentSizeBytes: 1024 * 1024, proposalTimeoutMs }
  const directories = ['first', 'second'].map((name) => join(directory, name))
  {
    // It did not know that there would be others, and told nobody where it is.
    await using alone = await openServer({ ...common, directory: directories[0] ?? '', threads: 'none' })
    await alone.kv.put('/before', 'x')
  }
  const peersOf = (at: number) => ({
    directory: directories[at] ?? '',
    peerPort: { listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port: ports[at] ?? 0 } as const }] },
  })
  const member = { publishesPeerUrls: true, founders: urls.map((url) => [url]) }
  await using first = await openServer({ ...common, ...peersOf(0), member: { ...member, peerUrls: urls.slice(0, 1) } })
  await using client = createHttpClient()
  const asked = { peerUrls: urls.slice(1), others: urls.slice(0, 1), client }
  await expect(fetchClusterToJoin(asked)).rejects.toMatchObject({ code: 'kv-server/not-joined' })
  await first.replica.changeMembers({ kind: 'add', id: 'b2', peerUrls: asked.peerUrls })
  const joins = await fetchClusterToJoin(asked)
  await using second = await openServer({
    ...common,
    ...peersOf(1),
    member: { ...member, peerUrls: asked.peerUrls, joins },
  })
  expect(await second.kv.get('/before')).toMatchObject({ value: 'x' })
  expect(await second.kv.put('/after', 'y')).toMatchObject({ ok: true })
  await expect.poll(() => first.kv.get('/after'), { timeout: 30_000 }).toMatchObject({ value: 'y' })
})

/**
 * Three members by number, with directories whose names begin with `name`. They run in this thread, because they
 * restart often and each worker thread loads its code again.
 */
async function openTrio(name: string) {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const urls = ports.map((port) => `http://127.0.0.1:${port}`)
  const directoryOf = (at: number): string => join(directory, `${name}-${at}`)
  const start = (
    at: number,
    member: Partial<MemberSettings>,
    onFatal?: (error: Error) => void,
    signal?: AbortSignal,
  ): Promise<Server> =>
    openServer({
      directory: directoryOf(at),
      listen: [],
      member: { name: `m${at}`, peerUrls: urls.slice(at, at + 1), ...member },
      peerPort: { listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port: ports[at] ?? 0 } }] },
      threads: 'none',
      segmentSizeBytes: 65_536,
      proposalTimeoutMs,
      signal,
      onFatal: (error) => onFatal?.(error),
    })
  return { urls, start, wipe: (at: number) => rm(directoryOf(at), { recursive: true }) }
}

it('two members that found the cluster anew leave the log of the third, which has the data, untouched', async () => {
  const { urls, start, wipe } = await openTrio('refounded')
  const founding = { founders: urls.map((url) => [url]) }
  const original = await Promise.all([0, 1, 2].map((at) => start(at, founding)))
  await original[2]?.kv.put('/old', 'x')
  await Promise.all(original.map((server) => server.close(100)))
  await Promise.all([wipe(0), wipe(1)])
  const refounded = await Promise.all([0, 1].map((at) => start(at, founding)))
  for (let count = 0; count < 20; count += 1) await refounded[0]?.kv.put(`/new-${count}`, 'x')

  // It never finds a leader. Its first start ends when it is aborted.
  const abort = new AbortController()
  const waiting = start(2, founding, undefined, abort.signal).catch(() => undefined)
  await expect
    .poll(() => fetch(`${urls[2]}/status`).then((answer) => answer.text(), String), { timeout: 30_000 })
    .toContain('was founded anew')
  abort.abort(new Error('enough'))
  await Promise.all([waiting, ...refounded.map((server) => server.close(100))])
  await using survivor = await start(2, { ...founding, isForcedNewCluster: true })
  expect((await survivor.kv.range('/')).entries.map(({ key }) => key)).toEqual(['/old'])
})

it('the first member of a grown cluster ends when it comes back with an empty disk, and the others go on', async () => {
  const { urls, start, wipe } = await openTrio('grown')
  await using client = createHttpClient()
  const first = await start(0, {})
  await first.kv.put('/old', 'x')
  const join = async (at: number): Promise<Server> => {
    const peerUrls = urls.slice(at, at + 1)
    await first.replica.changeMembers({ kind: 'add', id: `b${at}`, peerUrls, votesAtOnce: true })
    return start(at, { joins: await fetchClusterToJoin({ peerUrls, others: urls.slice(0, 1), client }) })
  }
  await using second = await join(1)
  await using third = await join(2)
  // A member that is added to a single voter starts as a learner.
  for (const { replica } of [second, third])
    await expect.poll(() => replica.status.voters, { timeout: 30_000 }).toHaveLength(3)
  await first.close(100)
  await wipe(0)
  const errors: unknown[] = []
  const ended = (error: unknown): undefined => void errors.push(error)
  const again = await start(0, {}, ended).catch(ended)
  // A heartbeat that arrives before the member has applied its first command proves the loss too.
  await expect
    .poll(() => errors[0], { timeout: 30_000 })
    .toMatchObject({ code: expect.stringMatching(/refounded|lost-log/) })
  await again?.close(100)
  expect(await second.kv.put('/after', 'x')).toMatchObject({ ok: true })
  expect(await third.kv.get('/old')).toMatchObject({ value: 'x' })
})

it('a forced new cluster is refused while the other members run, and the member then rejoins with all writes', async () => {
  const { urls, start } = await openTrio('forced')
  const founding = { founders: urls.map((url) => [url]) }
  const [stopped, ...others] = await Promise.all([0, 1, 2].map((at) => start(at, founding)))
  await stopped?.close(100)
  await others[0]?.kv.put('/meanwhile', 'x')
  await expect(start(0, { ...founding, isForcedNewCluster: true })).rejects.toMatchObject({
    code: 'replica/cluster-alive',
  })
  await using again = await start(0, founding)
  expect(await again.kv.get('/meanwhile')).toMatchObject({ value: 'x' })
  await Promise.all(others.map((server) => server.close(100)))
})

/** The wiring of the fallback, with a fake local replica, and another member of which only the client port answers. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createProcessMetrics, readConfig } from '@cluster/daemon'
import { serve } from '@cluster/http'
import { filesBesideStore } from '@cluster/machine-setup'
import { silentLogger } from '@cluster/prelude'
import { expect, it, onTestFinished, vi } from 'vitest'
import { configDeclaration, type FleetdConfig } from './config.ts'
import { openEmbeddedStore } from './embedded-store.ts'

const openMemberStore = vi.hoisted(() => vi.fn())
vi.mock('@cluster/kv-server/internal', async (original) => ({ ...(await original<object>()), openMemberStore }))

const [ownPeer, otherPeer] = ['http://127.0.0.1:1', 'http://127.0.0.1:2']

async function prepare() {
  const folder = mkdtempSync(join(tmpdir(), 'fleetd-store-'))
  const answers: Record<string, unknown> = { '/status': { member: 'b', leader: 'b', appliedIndex: 7, problems: [] } }
  const other = await serve(
    ({ path }) => ({
      status: path in answers ? 200 : 404,
      headers: [['X-Etcd-Index', '7']],
      body: JSON.stringify(answers[path] ?? { errorCode: 100, message: 'Key not found', cause: path, index: 7 }),
    }),
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
  )
  answers['/v2/members'] = { members: [{ id: 'b', name: 'b', peerURLs: [otherPeer], clientURLs: [other.url] }] }
  const list = async () => [
    { id: 'a', name: 'a', peerUrls: [ownPeer], clientUrls: [] },
    { id: 'b', name: 'b', peerUrls: [otherPeer], clientUrls: [other.url] },
  ]
  const disk = { hasRoom: true }
  const replica = { url: 'local', members: { list }, hasRoom: () => disk.hasRoom, revision: () => 7, close: vi.fn() }
  openMemberStore.mockResolvedValue(replica)
  writeFileSync(filesBesideStore(join(folder, 'store')).request, 'bootstrap')
  const environment = { FLEET_STORE_DIR: join(folder, 'store'), FLEET_PEERS: ownPeer, FLEET_PEER_ADDRESS: ownPeer }
  const read = await readConfig({ ...configDeclaration, defaultFile: '/nonexistent' }, { argv: [], environment })
  if (read.kind !== 'run') throw new Error('the configuration is not read')
  const daemon = new AbortController()
  const closers: (() => unknown)[] = []
  onTestFinished(async () => {
    for (const close of closers.reverse()) await close()
    await other.close(0)
    rmSync(folder, { recursive: true, maxRetries: 3 })
  })
  const open = async (config: Partial<FleetdConfig> = {}, log = silentLogger) =>
    await openEmbeddedStore(
      { ...read.values, ...config },
      {
        ...{ machine: 'a', programFolder: folder, metrics: await createProcessMetrics(), log },
        ...{ signal: daemon.signal, onReload: () => undefined, extendShutdown: () => undefined, audit: undefined },
        onClose: (_, close) => void closers.push(close),
      },
    )
  /** Fills the disk, and waits until the store prefers the other member. */
  const fallBack = async ({ upstream }: Awaited<ReturnType<typeof open>>): Promise<void> => {
    expect(upstream.endpoints()[0]).not.toBe(other.url)
    disk.hasRoom = false
    await expect.poll(() => upstream.endpoints()[0], { timeout: 4000 }).toBe(other.url)
  }
  return { open, fallBack, daemon, folder, replica }
}

it('a member that uses the others reads their states at their client ports, if the peer ports are blocked', async () => {
  const { open, fallBack } = await prepare()
  const store = await open()
  await fallBack(store)
  expect(await store.members?.list()).toMatchObject([
    { id: 'a', behind: undefined },
    { id: 'b', behind: 0, leads: true },
  ])
})

it('the store compacts v3 history that is older than five minutes', async () => {
  await (await prepare()).open()
  expect(openMemberStore.mock.lastCall).toMatchObject([
    { v3: { autoCompaction: { mode: 'periodic', retentionMs: 300_000 } } },
  ])
})

it('agents reach only the configured shared prefixes', async () => {
  await (await prepare()).open({ agentSharedPrefixes: ['/mine'] })
  const peer = { kind: 'tcp', certificate: { role: { role: 'agent', holder: 'b' } } }
  const authorize = openMemberStore.mock.lastCall?.[0].gate({ peer, method: 'GET' })
  const refusalOf = (key: string) => authorize({ kind: 'read', key }, {})
  expect(refusalOf('/mine/a')).toBeUndefined()
  expect(refusalOf('/services/a')).toBeDefined()
})

it('a backup is made only from a replica that has applied every write', async () => {
  const { open, replica } = await prepare()
  let isCurrent = false
  openMemberStore.mockResolvedValue({ ...replica, commitNoOp: async () => isCurrent, dump: () => ({ index: 7 }) })
  const store = await open()
  await expect(store.dump()).rejects.toMatchObject({ code: 'fleet/backup-failed' })
  isCurrent = true
  expect(await store.dump()).toEqual({ index: 7 })
})

it('a member still falls back to the others while fleetd shuts down', async () => {
  const { open, fallBack, daemon } = await prepare()
  const store = await open()
  daemon.abort()
  await fallBack(store)
})

it("the daemon's signal ends a start that has not finished", async () => {
  const { open, daemon } = await prepare()
  openMemberStore.mockImplementation(async ({ signal }: { readonly signal: AbortSignal }) => {
    daemon.abort(new Error('stopped'))
    signal.throwIfAborted()
  })
  await expect(open()).rejects.toThrow('stopped')
})

it.each([
  ['without the request to bootstrap', (folder: string) => rmSync(filesBesideStore(join(folder, 'store')).request)],
  [
    'that remembers other members',
    (folder: string) => writeFileSync(filesBesideStore(join(folder, 'store')).peers, otherPeer),
  ],
])('a member %s waits instead of founding a cluster when its store is empty', async (_, arrange) => {
  const { open, daemon, folder } = await prepare()
  arrange(folder)
  const log = { ...silentLogger, warn: (message: string) => daemon.abort(new Error(message)) }
  await expect(open({}, log)).rejects.toThrow('waiting to join the store')
})

it.each([
  ['bootstrap', false],
  ['force', true],
])('the request %s opens the store, with isForcedNewCluster %s', async (request, isForcedNewCluster) => {
  const { open, folder } = await prepare()
  const path = filesBesideStore(join(folder, 'store')).request
  writeFileSync(path, request)
  if (isForcedNewCluster) mkdirSync(join(folder, 'store/log'), { recursive: true })
  await open()
  expect(openMemberStore.mock.lastCall).toMatchObject([{ member: { isForcedNewCluster, joins: undefined } }])
  expect(existsSync(path)).toBe(false)
})

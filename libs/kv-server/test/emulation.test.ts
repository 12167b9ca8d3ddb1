import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { serveExchanges } from '@cluster/http'
import { type Kv, KvError } from '@cluster/kv'
import { connectEtcd2, connectEtcd3 } from '@cluster/kv-client/internal'
import { systemClock as clock, silentLogger as log, seededRandom } from '@cluster/prelude'
import { kvContract } from '@cluster/testing/contracts/kv'
import { expect, it, onTestFinished } from 'vitest'
import { createV2Emulation } from '../src/emulation/v2-emulation.ts'
import { createWatchCache } from '../src/emulation/watch-cache.ts'
import { openStore } from '../src/open-store.ts'

const listen = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const

/** The v2 client of an agent, in front of a member that reaches its store by the v3 API. */
async function openEmulation() {
  const dir = await mkdtemp(join(tmpdir(), 'emulation-'))
  const server = await openStore({ dir, serve: listen, threads: 'none', segmentSizeBytes: 4 * 2 ** 20 })
  const [random, closing] = [seededRandom(1), new AbortController()]
  const store = connectEtcd3({ endpoints: [server.url ?? ''], requestTimeoutMs: 60_000 })
  let [watchCount, outage] = [0, new AbortController()]
  const requireStore = (): void => outage.signal.throwIfAborted()
  const watch: Kv['watch'] = async function* (prefix, after, signal) {
    watchCount += 1
    try {
      yield* store.watch(prefix, after, AbortSignal.any([signal, outage.signal]))
    } finally {
      requireStore()
    }
  }
  const cache = createWatchCache({ ...store, range: (...read) => store.range(...read).finally(requireStore), watch })
  const running = cache.run({ signal: closing.signal, clock, random, log })
  const until = async (isDone: () => boolean): Promise<void> => {
    while (!isDone()) await clock.sleep(5)
  }
  const cut = (): Promise<void> => {
    outage.abort(new KvError('kv/unavailable', 'the store is unreachable'))
    return until(() => cache.revision() === undefined)
  }
  await until(() => cache.revision() !== undefined)
  const handler = createV2Emulation({
    kv: store,
    cache,
    clusterId: () => '1',
    withOwnLeases: store.withOwnLeases,
    gate: () => undefined,
    listMembers: () => [],
    readUpstream: async () => [],
    log,
  })
  const listener = await serveExchanges(handler, { listen })
  const kv = connectEtcd2({ endpoints: [listener.url], requestTimeoutMs: 60_000, clock, random })
  return {
    kv,
    url: listener.url,
    cut,
    watchCount: () => watchCount,
    /** Writes to the store, and resolves to the revision when the cache has it. */
    async put(key: string, value: string) {
      const revision = await store
        .put(key, value)
        .then((written) => (written.ok ? written.value : expect.unreachable()))
      await until(() => (cache.revision() ?? 0) >= revision)
      return revision
    },
    /** A cache that has lost its watch has no events from before. */
    async compact() {
      await cut()
      await store.put('/foreign', '')
      outage = new AbortController()
      await until(() => cache.revision() !== undefined)
    },
    async close() {
      await kv.close()
      closing.abort()
      await Promise.all([listener.close(0), running])
      await store.close()
      await server.close(1000)
      await rm(dir, { recursive: true })
    },
  }
}

kvContract({
  name: 'the v2 emulation',
  open: openEmulation,
  supports: { found: false, directories: false, nestedValues: false, remakes: false },
})

async function open() {
  const emulation = await openEmulation()
  onTestFinished(emulation.close)
  return emulation
}

it('a value is refused in place of a directory', async () => {
  const { kv, put } = await open()
  await put('/a/b', 'below')
  await expect(kv.put('/a', 'value')).rejects.toMatchObject({ code: 'kv/invalid-key' })
})

it('any number of watches of clients cost one watch of the store', async () => {
  const { kv, put, watchCount } = await open()
  const [revision, { signal }] = [await put('/a/b', 'old'), new AbortController()]
  const watches = [1, 2, 3, 4, 5].map(() => kv.watch('/a', revision, signal)[Symbol.asyncIterator]().next())
  await put('/a/b', 'new')
  for (const { value } of await Promise.all(watches)) expect(value).toMatchObject([{ key: '/a/b', value: 'new' }])
  expect(watchCount()).toBe(1)
})

it('nothing is served from the cache while the store is unreachable', async () => {
  const { put, cut, url } = await open()
  await put('/a/b', 'old')
  await cut()
  for (const [method, path] of [
    ['HEAD', '/a'],
    ['GET', '/a/b'],
    ['GET', '/a?wait=true&recursive=true&waitIndex=1'],
  ] as const)
    expect((await fetch(`${url}/v2/keys${path}`, { method })).status, `${method} ${path}`).toBe(500)
})

it('a hidden key is in no listing and no watch of a directory above it', async () => {
  const { put, url } = await open()
  const from = await put('/a/_hidden/key', 'canary')
  await put('/a/shown', 'value')
  for (const query of ['', 'recursive=true', `recursive=true&wait=true&waitIndex=${from}`]) {
    const body = await (await fetch(`${url}/v2/keys/a?${query}`)).text()
    expect([body.includes('hidden'), body.includes('shown')], query).toEqual([false, true])
  }
})

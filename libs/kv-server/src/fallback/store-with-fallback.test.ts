import { type Kv, KvError } from '@cluster/kv'
import { toRevision } from '@cluster/kv/internal'
import { ClusterError, silentLogger } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { type LocalReplica, type OpenReplicaEvents, openStoreWithFallback } from './store-with-fallback.ts'

type Faults = {
  isFull?: boolean
  isHung?: boolean
  /** The revision at which the replica's reads are stuck. */
  stuckAt?: number
  isAlone?: boolean
  start?: ((events: OpenReplicaEvents) => Promise<never>) | undefined
}

/** One model store, with a connection that plays the local replica and another for the other members. */
function start(faults: Faults = {}) {
  const clock = createManualClock()
  const others = createModelKv({ clock })
  const own = others.connect()
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const put: Kv['put'] = (key, value, options) => {
    if (faults.isFull) return Promise.reject(new KvError('kv/refused', 'no room'))
    if (!faults.isHung) return own.put(key, value, options)
    return new Promise((_, reject) =>
      options?.signal?.addEventListener('abort', () => reject(new KvError('kv/aborted', ''))),
    )
  }
  const replica: LocalReplica = {
    put,
    get: async (key) => (faults.stuckAt === undefined ? own.get(key) : undefined),
    range: (prefix) => own.range(prefix),
    delete: (key) => own.delete(key),
    deletePrefix: (prefix) => own.deletePrefix(prefix),
    watch: (prefix, after, signal) => own.watch(prefix, after, signal),
    revision: () => faults.stuckAt ?? own.revision(),
    hasRoom: () => !faults.isFull,
    commitNoOp: async () => !faults.isHung,
    close: async () => undefined,
  }
  const opened: OpenReplicaEvents[] = []
  const opening = openStoreWithFallback({
    open: async (events) => {
      await faults.start?.(events)
      opened.push(events)
      return replica
    },
    others: { kv: others, find: async () => !faults.isAlone },
    startTimeoutMs: 10_000,
    clock,
    log: silentLogger,
    signal: stop.signal,
  })
  return { opening, faults, clock, others, replica, opened, signal: stop.signal }
}

const failure = (code: string) => new ClusterError(code, 'it is broken', { hint: 'repair it' })

it('writes through the others while the disk is full, and a watch sees each write once', async () => {
  const { opening, faults, clock, signal } = start()
  const store = await opening
  const seen: string[] = []
  void (async () => {
    for await (const events of store.kv.watch('/', toRevision(0), signal)) seen.push(...events.map(({ key }) => key))
  })()
  await store.kv.put('/before', '')
  await clock.advance(2000)
  faults.isFull = true
  await expect(store.kv.put('/refused', '')).rejects.toThrow('no room')
  await clock.advance(300)
  await store.kv.put('/during', '')
  await clock.advance(60_000)
  expect(store.usesOthers()).toBe(true)
  faults.isFull = false
  await clock.advance(5000)
  expect(store.usesOthers()).toBe(false)
  await store.kv.put('/after', '')
  await clock.advance(1)
  expect(seen).toEqual(['/before', '/during', '/after'])
})

it('ends a write that hangs within 1.5 s, without sending it again', async () => {
  const { opening, clock } = start({ isHung: true })
  const store = await opening
  const written = store.kv.put('/a', '1').catch((error: KvError) => error.code)
  await clock.advance(1500)
  expect(await written).toBe('kv/timeout')
  expect(await store.kv.get('/a')).toBeUndefined()
  await clock.advance(60_000)
  expect((await store.kv.put('/a', '1')).ok).toBe(true)
})

it.each([10, 190, 500, 990])(
  'notices within a second that a write from %d ms after its last look hangs',
  async (ms) => {
    const { opening, clock } = start({ isHung: true })
    const store = await opening
    await clock.advance(2000 + ms)
    store.kv.put('/a', '1').catch(() => undefined)
    // The other members are used one tick after the stall was noticed.
    await clock.advance(1200)
    expect(store.usesOthers()).toBe(true)
  },
)

it('looks at a healthy replica once a second', async () => {
  const { opening, clock, replica } = start()
  await opening
  await clock.advance(1000)
  const hasRoom = vi.spyOn(replica, 'hasRoom')
  await clock.advance(10_000)
  expect(hasRoom.mock.calls.length).toBeLessThanOrEqual(2 * 10)
})

it('stays with the local replica while the others do not answer either', async () => {
  const { opening, clock, others } = start({ isHung: true })
  const store = await opening
  others.setUnavailable(true)
  void store.kv.put('/a', '1')
  await clock.advance(60_000)
  expect(store.usesOthers()).toBe(false)
})

it('does not read from a local replica that lacks a write which was acknowledged', async () => {
  const { opening, faults } = start()
  const { kv } = await opening
  await kv.put('/a', '1')
  faults.stuckAt = 0
  expect((await kv.get('/a'))?.value).toBe('1')
})

it('names the failure of the replica, opens it again, and returns to it', async () => {
  const { opening, clock, opened } = start()
  const store = await opening
  opened[0]?.onFatal(failure('wal/broken'))
  await clock.advance(1)
  expect([store.usesOthers(), store.problem()]).toEqual([true, 'it is broken; repair it'])
  await clock.advance(10_000)
  expect([store.usesOthers(), store.problem(), opened.length]).toEqual([false, undefined, 2])
})

it.each<[string, Faults['start'], number, string]>([
  ['fails', () => Promise.reject(failure('wal/no-space')), 500, 'it is broken'],
  [
    'waits to be added',
    ({ onWait }) => new Promise(() => onWait(failure('kv-server/not-joined'))),
    500,
    'it is broken',
  ],
  ['hangs', () => new Promise(() => undefined), 10_500, 'has not finished'],
])('starts through the others if the start of the replica %s', async (_, open, withinMs, problem) => {
  const { opening, clock } = start({ start: open })
  await clock.advance(withinMs)
  const store = await opening
  expect(store.problem()).toContain(problem)
  expect((await store.kv.put('/a', '1')).ok).toBe(true)
})

it.each([
  ['wal/in-use', false],
  ['http/address-in-use', false],
  ['wal/corrupt', true],
])('does not start after %s (alone: %s)', async (code, isAlone) => {
  await expect(start({ isAlone, start: () => Promise.reject(failure(code)) }).opening).rejects.toMatchObject({ code })
})

it('fails with its replica if there are no other members', async () => {
  const { opening, opened } = start({ isAlone: true })
  const store = await opening
  opened[0]?.onFatal(failure('wal/broken'))
  await expect(store.failed).rejects.toMatchObject({ code: 'wal/broken' })
})

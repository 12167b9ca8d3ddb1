/** The v3 API over a replica in memory. What etcd's recordings cover is in the vector set `etcd-v3`. */
import { type EtcdApi, type EtcdRequestInit, etcdMethods } from '@cluster/etcd-api'
import { silentLogger } from '@cluster/prelude'
import { describe, expect, it, vi } from 'vitest'
import { readSnapshot } from '../../src/backups.ts'
import { createCompactionSchedule, startAutoCompaction } from '../../src/v3/auto-compaction.ts'
import { defaultV3Settings } from '../../src/v3/settings.ts'
import { memoryFile } from '../memory-file.ts'
import { all, bytes, nextTurn, open, watch } from './open-api.ts'

describe('KV', () => {
  it.each<EtcdRequestInit<'txn'>>([
    { success: [{ requestRange: { key: bytes('a'), sortTarget: 9 } }] },
    { failure: [{ requestTxn: { success: [{ requestRange: { key: bytes('a'), sortOrder: 9 } }] } }] },
    { compare: [{ key: bytes('a'), result: 9 }], success: [{ requestPut: { key: bytes('a') } }] },
    { compare: [{ key: bytes('a'), target: 9 }], success: [{ requestPut: { key: bytes('a') } }] },
  ])('refuses an unknown enum value before the log: %#', async (request) => {
    const { api, store } = open()
    await expect(api.txn(request)).rejects.toMatchObject({ code: 'grpc/invalid-argument' })
    expect(store.revision).toBe(1)
  })

  it('takes 2^63 − 1 as a limit, and keys that are not UTF-8', async () => {
    const { api, findHandler } = open()
    await api.put({ key: bytes('\xff\xfe') })
    const range = findHandler(etcdMethods.range.path)
    const request = Buffer.concat([etcdMethods.range.request.encode(all), Buffer.from('18ffffffffffffffff7f', 'hex')])
    const call = { metadata: () => undefined, peer: undefined, signal: new AbortController().signal }
    const response = range?.kind === 'unary' ? await range.handle(request, call) : new Uint8Array()
    expect(etcdMethods.range.response.decode(response).kvs).toMatchObject([{ key: bytes('\xff\xfe') }])
  })

  it('reads a large range in pages at one revision, and serves others meanwhile', async () => {
    const { api, put, store } = open()
    for (let index = 0; index < 4500; index += 1) put(`k${10_000 + index}`)
    let isDone = false
    const reading = api.range({ ...all, limit: 4400 }).finally(() => {
      isDone = true
    })
    // Each turn overwrites a key of the last page.
    for (; !isDone; await nextTurn()) put('k14300')
    const { header, kvs, count, more } = await reading
    expect([kvs.length, count, more]).toEqual([4400, 4500, true])
    expect(kvs.map(({ key }) => key.toString())).toEqual(kvs.map((_, index) => `k${10_000 + index}`))
    expect(kvs[4300]?.modRevision).toBe(header?.revision)
    expect(header?.revision).toBeLessThan(store.revision)

    isDone = false
    const overtaken = api.range(all).finally(() => {
      isDone = true
    })
    for (; !isDone; await nextTurn()) {
      put('k14300')
      store.apply({ kind: 'compact', revision: store.revision }, { timeMs: 0 })
    }
    expect((await overtaken).kvs).toHaveLength(4500)
  })

  it.each<[string, (api: EtcdApi) => Promise<unknown>]>([
    ['whole ranges', (api) => api.range({ ...all, keysOnly: true })],
    ['sorted ranges with a limit', (api) => api.range({ ...all, limit: 1, sortOrder: 'DESCEND' })],
    ['counts at an older revision', (api) => api.range({ ...all, countOnly: true, revision: 2 })],
    ['comparisons of ranges', (api) => api.txn({ compare: [{ ...all, target: 'VERSION', version: 1 }] })],
    ['ranges in a transaction', (api) => api.txn({ success: [{ requestRange: { ...all, keysOnly: true } }] })],
    ['sorts by value', (api) => api.range({ key: bytes('k1'), rangeEnd: bytes('k10'), sortTarget: 'VALUE' })],
    ['hashes', (api) => api.hashKv({})],
    ['lists of leases', (api) => api.leaseLeases({})],
  ])("runs a client's %s a few in each turn, and another client's in between", async (_, ask) => {
    const { apiOf, put, store } = open()
    for (let index = 0; index < 2100; index += 1) put(`k${index}`)
    for (let id = 1n; id < 600n; id += 1n) store.apply({ kind: 'lease-grant', id, ttlSeconds: 9 }, { timeMs: 0 })
    const greedy = apiOf({ kind: 'unix' })
    let doneCount = 0
    const flood = Array.from({ length: 12 }, () => ask(greedy).then(() => doneCount++))
    await nextTurn()
    await ask(apiOf({ kind: 'unix' }))
    expect(doneCount).toBeLessThan(8)
    await Promise.all(flood)
  })

  it('reads a bounded number of keys in one turn, also for many ranges that are each not costly', async () => {
    const { api, put } = open()
    for (let index = 0; index < 1000; index += 1) put(`k${index}`)
    let doneCount = 0
    const ask = () => api.range({ ...all, limit: 1, sortOrder: 'DESCEND', serializable: true })
    const flood = Array.from({ length: 40 }, () => ask().then(() => doneCount++))
    await nextTurn()
    expect(doneCount).toBe(10)
    await Promise.all(flood)
    doneCount = 0
    await nextTurn()
    void ask().then(() => doneCount++)
    await nextTurn()
    expect(doneCount).toBe(1)
  })

  it('counts nothing at an older revision before a transaction has its turn', async () => {
    const { api, put, store } = open()
    for (const key of 'abc') put(key)
    const reads = vi.spyOn(store, 'read')
    const { responses } = await api.txn({ success: Array(100).fill({ requestRange: { ...all, revision: 2 } }) })
    expect([responses.length, reads.mock.calls.map(([{ kind }]) => kind)]).toEqual([100, ['txn']])
  })

  it('refuses a transaction that would return one value hundreds of times', async () => {
    const { api, put } = open()
    put('a', 1_500_000)
    const gets = { requestTxn: { success: Array(60).fill({ requestRange: { key: bytes('a') } }) } }
    const outcome = await api.txn({ success: Array(4).fill(gets) }).then(
      () => 'sent',
      (error) => error.code,
    )
    expect(outcome).toBe('grpc/resource-exhausted')
  })

  it('limits the size of every kind of write, but not of a read', async () => {
    const { api } = open({ settings: { ...defaultV3Settings, requestBytesMax: 100 } })
    const large = { key: Buffer.alloc(101, 'k') }
    await expect(api.put(large)).rejects.toThrow('request is too large')
    await expect(api.deleteRange(large)).rejects.toThrow('request is too large')
    await expect(api.txn({ failure: [{ requestPut: large }] })).rejects.toThrow('request is too large')
    expect(await api.txn({ success: [{ requestRange: large }] })).toMatchObject({ succeeded: true })
  })

  it('fails at once without a leader if the client asks for that', async () => {
    const { api, replica } = open()
    replica.leaderId = undefined
    await expect(api.range(all, { metadata: { hasleader: 'true' } })).rejects.toThrow('etcdserver: no leader')
  })
})

describe('Watch', () => {
  it('sends no previous value for a key that one transaction deletes and creates again', async () => {
    const { api, put } = open()
    put('a')
    const { next } = await watch(api, { ...all, prevKv: true })
    await api.txn({ success: [{ requestDeleteRange: all }, { requestPut: { key: bytes('a') } }] })
    expect((await next()).events.map(({ type, prevKv }) => [type, prevKv?.modRevision])).toEqual([
      ['DELETE', 2],
      ['PUT', undefined],
    ])
  })

  it('sends no progress that would take a client before its start revision', async () => {
    const { api, put, fireTimers } = open()
    const { send, next } = await watch(api, { key: bytes('a'), startRevision: 3, progressNotify: true })
    send({ progressRequest: {} })
    fireTimers()
    for (let turn = 0; turn < 5; turn += 1) await nextTurn()
    put('other')
    send({ progressRequest: {} })
    expect(await next()).toMatchObject({ watchId: -1n, header: { revision: 2 } })
  })

  it('buffers little for a client that does not read, which later gets every event', async () => {
    const { api, put, store } = open()
    const { next } = await watch(api, { key: bytes('a') })
    for (let index = 0; index < 3000; index += 1) {
      put('a', 1000)
      if (index % 100 === 0) await nextTurn()
    }
    expect(store.stats.slowWatchers).toBe(1)
    const revisions: number[] = []
    while (revisions.length < 3000) revisions.push(...(await next()).events.map(({ kv }) => kv?.modRevision ?? 0))
    expect(revisions).toEqual(revisions.map((_, index) => index + 2))
  })

  it('cancels a watcher whose revision is larger than any message, and serves the others', async () => {
    const { api, store, put } = open()
    const kv = new Uint8Array(2 ** 20)
    const events = Array(2500).fill({ type: 'delete', revision: 2, kv, prevKv: kv })
    let wake = (): void => undefined
    vi.spyOn(store, 'watch').mockImplementationOnce((_, onEvents) => {
      wake = onEvents
      return {
        isSynced: true,
        take: () => ({ kind: 'events', events, revision: 2 }),
        close() {},
        [Symbol.dispose]() {},
      }
    })
    const [huge, other] = [await watch(api, all), await watch(api, all)]
    wake()
    put('a')
    expect(await huge.next()).toMatchObject({ canceled: true, cancelReason: expect.stringContaining('exceed 2 GiB') })
    expect((await other.next()).events).toHaveLength(1)
  })

  it('refuses watchers beyond the budget of a connection, until one is cancelled, and serves other connections', async () => {
    const { apiOf } = open()
    const api = apiOf({ kind: 'unix' })
    const large = { key: Buffer.alloc(12 * 2 ** 20, 'k') }
    const first = await watch(api, large)
    await watch(api, large)
    expect((await watch(api, large)).created).toMatchObject({
      canceled: true,
      cancelReason: expect.stringContaining('too many watchers'),
    })
    expect((await watch(apiOf({ kind: 'unix' }), large)).created.canceled).toBe(false)
    first.send({ cancelRequest: { watchId: 0n } })
    await first.next()
    expect((await watch(api, large)).created.canceled).toBe(false)
  })

  it('ends a stream that requires a leader after three election timeouts without one, and all at shutdown', async () => {
    const { api, replica, store, fireTimers, closing } = open()
    const [strict, patient] = [await watch(api, all, { hasleader: 'true' }), await watch(api, all)]
    replica.leaderId = undefined
    fireTimers()
    fireTimers()
    expect(store.stats.watchers).toBe(2)
    fireTimers()
    await expect(strict.next()).rejects.toThrow('etcdserver: no leader')
    expect(store.stats.watchers).toBe(1)
    closing.abort()
    await expect(patient.next()).rejects.toThrow('etcdserver: server stopped')
    expect(store.stats.watchers).toBe(0)
  })
})

it('answers the renewals of a keep-alive stream in order, with one entry for many', async () => {
  const { api, replica } = open()
  const { id } = await api.leaseGrant({ ttl: 60 })
  expect(id).toBeGreaterThan(2n ** 32n)
  const [stream, before] = [await api.leaseKeepAlive(), replica.appliedIndex]
  const ids = Array.from({ length: 100 }, (_, index) => (index % 2 === 0 ? id : BigInt(index)))
  for (const one of ids) stream.send({ id: one })
  stream.end()
  const answers: unknown[] = []
  for await (const response of stream) answers.push([response.id, response.ttl])
  expect(answers).toEqual(ids.map((one) => [one, one === id ? 60 : 0]))
  expect(replica.appliedIndex - before).toBeLessThan(10)
})

it('grants no lease that could expire during one election', async () => {
  const { api, store } = open({ electionMs: 5000 })
  await api.leaseGrant({ id: 1n, ttl: 1 })
  expect(store.leases.get(1n)?.ttlSeconds).toBe(8)
})

describe('Maintenance', () => {
  it('streams a snapshot of one revision in a file that etcdctl accepts, and damage is detected', async () => {
    const { api, put } = open()
    for (let index = 0; index < 10; index += 1) put(`k${index}`, 100_000)
    const blobs: Uint8Array[] = []
    const sizes = new Set<number>()
    for await (const { blob, remainingBytes } of await api.snapshot()) {
      blobs.push(blob)
      sizes.add(Buffer.concat(blobs).length + remainingBytes)
      put('later')
    }
    const file = Buffer.concat(blobs)
    expect([file.length % 512, ...sizes]).toEqual([32, file.length - 32, file.length])
    expect(readSnapshot(memoryFile(file))).toMatchObject({ revision: 11, keys: 10 })
    expect(file.includes('later')).toBe(false)
    expect(() => readSnapshot(memoryFile(file.subarray(0, -512)))).toThrow('damaged or incomplete')
    expect(() => readSnapshot(memoryFile(file.fill(1, 50_000, 50_001)))).toThrow('damaged or incomplete')
  })

  it('streams four snapshots at once, and frees the places of clients that stop reading', async () => {
    const { api, put, fireTimers } = open()
    for (let index = 0; index < 3; index += 1) put(`k${index}`, 1_000_000)
    const readFirstBlob = async () => (await api.snapshot())[Symbol.asyncIterator]().next()
    for (let count = 0; count < 4; count += 1) await readFirstBlob()
    await expect(readFirstBlob()).rejects.toThrow('too many requests')
    for (let turn = 0; turn < 20; turn += 1) await nextTurn()
    fireTimers()
    await nextTurn()
    expect(await readFirstBlob()).toMatchObject({ done: false })
  })

  it('refuses an unknown alarm action', () =>
    expect(open().api.alarm({ action: 9 })).rejects.toMatchObject({ code: 'grpc/invalid-argument' }))
})

describe('auto-compaction', () => {
  const compactionsOf = (schedule: ReturnType<typeof createCompactionSchedule>, count: number) =>
    Array.from({ length: count }, (_, index) => [index + 1, schedule.sample(index + 1)]).filter(
      ([, to]) => to !== undefined,
    )

  it.each([
    [
      600_000,
      60_000,
      [
        [10, 0],
        [20, 10],
        [30, 20],
      ],
    ],
    [
      7_200_000,
      360_000,
      [
        [20, 0],
        [30, 10],
      ],
    ],
  ])('keeps %i ms, and compacts once in each period or hour', (retentionMs, intervalMs, expected) => {
    const schedule = createCompactionSchedule({ mode: 'periodic', retentionMs }, 0)
    expect([schedule.intervalMs, compactionsOf(schedule, 30)]).toEqual([intervalMs, expected])
  })

  it.each([7, 1000, 3_599_999, 3_600_000, 5_000_000, 86_400_000])(
    'with a retention of %i ms, compacts nothing younger, and at most one sample more',
    (retentionMs) => {
      const schedule = createCompactionSchedule({ mode: 'periodic', retentionMs }, 0)
      const compactions = compactionsOf(schedule, 300)
      expect(compactions.length).toBeGreaterThan(5)
      for (const [sample = 0, to = 0] of compactions) {
        const excessMs = (sample - to) * schedule.intervalMs - retentionMs
        expect(excessMs).toSatisfy((ms) => ms > -1e-6 && ms < schedule.intervalMs - 1e-6)
      }
    },
  )

  it('keeps the schedule as a follower, starts from the revision that it finds, and stops on request', () => {
    const { replica, store, put } = open()
    const due = new Set<() => void>()
    const after = (ms: number, task: () => void) => {
      expect(ms).toBe(100)
      due.add(task)
      return () => void due.delete(task)
    }
    put('a')
    const policy = { mode: 'periodic', retentionMs: 1000 } as const
    const stop = startAutoCompaction(policy, replica, { after, nextTurn: setImmediate }, silentLogger)
    for (let sample = 1; sample <= 10; sample += 1) {
      replica.leaderId = sample < 10 ? 'other' : replica.status.memberId
      put('a')
      for (const task of [...due]) if (due.delete(task)) task()
    }
    stop()
    expect([store.compactRevision, due.size]).toEqual([2, 0])
  })

  it('runs again and again, but only while the member leads', () => {
    const { replica, store, put } = open()
    const due: (() => void)[] = []
    const after = (_ms: number, task: () => void) => {
      due.push(task)
      return () => undefined
    }
    const timers = { after, nextTurn: setImmediate }
    startAutoCompaction({ mode: 'revision', retentionRevisions: 1 }, replica, timers, silentLogger)
    const { memberId } = replica.status
    const compacted = [memberId, 'other', memberId].map((leaderId) => {
      replica.leaderId = leaderId
      for (const key of 'ab') put(key)
      due.shift()?.()
      return store.compactRevision
    })
    expect(compacted).toEqual([2, 2, 6])
  })

  it('writes no entry for an empty store, or for a revision that is compacted already', () => {
    const { replica, put, timers, fireTimers } = open()
    const after = (_ms: number, task: () => void) => {
      timers.add(task)
      return () => undefined
    }
    startAutoCompaction(
      { mode: 'revision', retentionRevisions: 0 },
      replica,
      { after, nextTurn: setImmediate },
      silentLogger,
    )
    const { appliedIndex } = replica
    fireTimers()
    put('a')
    for (let count = 0; count < 2; count += 1) fireTimers()
    expect(replica.appliedIndex).toBe(appliedIndex + 1)
  })

  it('keeps a number of revisions, every five minutes', () => {
    const { intervalMs, sample } = createCompactionSchedule({ mode: 'revision', retentionRevisions: 100 }, 1)
    expect([intervalMs, sample(250)]).toEqual([300_000, 150])
  })
})

it('does not tell a candidate whose lease has ended that it is the leader', async () => {
  const { api } = open()
  const name = bytes('e')
  for (const id of [1n, 2n]) await api.leaseGrant({ id, ttl: 60 })
  const { leader } = await api.campaign({ name, lease: 1n })
  const waiting = api.campaign({ name, lease: 2n }).catch((error) => error.details)
  while ((await api.range({ ...all, countOnly: true })).count < 2) await nextTurn()
  await api.leaseRevoke({ id: 2n })
  await api.resign({ leader })
  expect(await waiting).toBe('mutex: session is expired')
})

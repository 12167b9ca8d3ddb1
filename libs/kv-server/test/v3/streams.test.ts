/** The streams of the v3 API: progress, clients that read slowly, and what a stream leaves behind. */
import { etcdMethods, keyValue } from '@cluster/etcd-api'
import type { WatchBatch } from '@cluster/kv-store'
import { describe, expect, it, vi } from 'vitest'
import { defaultV3Settings } from '../../src/v3/settings.ts'
import { all, bytes, nextTurn, open, openSlowStream, settle, watch } from './open-api.ts'

const key = bytes('a')

/** A Watch stream with these watchers. `take` describes the responses since its last call. */
async function openWatchers(options: Parameters<typeof open>[0], ...requests: readonly Parameters<typeof watch>[1][]) {
  const opened = open(options)
  const stream = await openSlowStream(opened.findHandler, 'watch')
  for (const createRequest of requests) stream.send({ createRequest })
  const take = async (): Promise<string[]> => {
    await settle()
    return stream.responses.splice(0).map(({ watchId, events, canceled, fragment, header }) => {
      const what =
        events.length > 0 ? `events ${events.map(({ kv }) => kv?.modRevision)}` : `progress ${header?.revision}`
      return `${watchId}: ${canceled ? 'cancelled' : what}${fragment ? ' …' : ''}`
    })
  }
  await take()
  return { ...opened, ...stream, take }
}

describe('progress', () => {
  /** The watcher 0 is behind by the event of revision 3, and the store is at 4. */
  async function fallBehind(progressNotify = false) {
    const opened = await openWatchers({}, { key, progressNotify })
    opened.stopReading()
    opened.put('a')
    await opened.take()
    for (const one of ['a', 'other']) opened.put(one)
    return opened
  }

  it('is sent on request only after the events of a watcher that is behind', async () => {
    const { send, take, put, resumeReading } = await fallBehind()
    send({ progressRequest: {} })
    expect(await take()).toEqual([])
    resumeReading()
    expect(await take()).toEqual(['0: events 3', '-1: progress 4'])
    put('a')
    expect(await take()).toEqual(['0: events 5'])
  })

  it('is sent on request when the only watcher that is behind is cancelled', async () => {
    const { send, take, put } = await openWatchers({}, { key }, { key: bytes('b') })
    put('a')
    send({ progressRequest: {} })
    send({ cancelRequest: { watchId: 0n } })
    expect((await take()).at(-1)).toBe('-1: progress 2')
  })

  it('is not notified before the events of a watcher that is behind', async () => {
    const { take, fireTimers, resumeReading } = await fallBehind(true)
    fireTimers()
    fireTimers()
    expect(await take()).toEqual([])
    resumeReading()
    expect(await take()).toEqual(['0: events 3'])
  })

  it('is not notified while a watcher reads a long history without events', async () => {
    const { send, take, put, fireTimers, stopReading, resumeReading } = await openWatchers({})
    for (let index = 0; index < 2500; index += 1) put('other')
    put('a')
    stopReading()
    send({ createRequest: { key, startRevision: 2, progressNotify: true } })
    await take()
    fireTimers()
    resumeReading()
    expect(await take()).toEqual(['0: events 2502'])
  })

  it('is notified in each interval without events, to the watchers that have asked for it', async () => {
    const { take, put, fireTimers } = await openWatchers({}, { key }, { key, progressNotify: true })
    const endInterval = () => {
      fireTimers()
      return take()
    }
    put('other')
    expect([await endInterval(), await endInterval()]).toEqual([['1: progress 2'], ['1: progress 2']])
    put('a')
    await take()
    expect([await endInterval(), await endInterval()]).toEqual([[], ['1: progress 3']])
  })

  it.each([
    [0, 1000],
    [0.5, 1050],
  ])('is notified after the interval and up to a tenth more: at random %d, after %i ms', async (drawn, delayMs) => {
    const options = { settings: { ...defaultV3Settings, progressNotifyMs: 1000 }, random: { next: () => drawn } }
    const { delaysMs, fireTimers } = await openWatchers(options, { key, progressNotify: true })
    fireTimers()
    expect(delaysMs).toEqual([delayMs, delayMs])
  })

  it.each([0, 1])('is withheld while watcher %i of two has not reached its start revision', async (late) => {
    const requests = [0, 1].map((id) => ({ key, progressNotify: true, startRevision: id === late ? 3 : 0 }))
    const { send, take, put, fireTimers } = await openWatchers({}, ...requests)
    send({ progressRequest: {} })
    fireTimers()
    expect(await take()).toEqual([`${1 - late}: progress 1`])
    put('other')
    fireTimers()
    expect(await take()).toEqual(['0: progress 2', '1: progress 2'])
  })

  it('is sent on request beside a watcher that the server has cancelled', async () => {
    const { send, take } = await openWatchers({}, { key, startRevision: -5 }, { key })
    send({ progressRequest: {} })
    expect(await take()).toEqual(['-1: progress 1'])
  })

  it('is not sent to a watcher that the server has cancelled', async () => {
    const { send, take, put, fireTimers, api } = await openWatchers({})
    for (const one of 'abc') put(one)
    await api.compact({ revision: 4 })
    send({ createRequest: { key, startRevision: 2, progressNotify: true } })
    expect((await take()).at(-1)).toBe('0: cancelled')
    send({ progressRequest: {} })
    fireTimers()
    expect(await take()).toEqual([])
  })
})

describe('a Watch stream', () => {
  it('yields to other work after each time slice, and then sends the rest', async () => {
    let nowMs = 0
    const { take, put, responses } = await openWatchers({ monotonicMs: () => (nowMs += 5) }, { key }, { key }, { key })
    put('a')
    await nextTurn()
    expect(responses).toHaveLength(1)
    expect(await take()).toEqual(['0: events 2', '1: events 2', '2: events 2'])
  })

  it('with many watchers takes turns with the other streams', async () => {
    const { put, findHandler, responses } = await openWatchers({}, ...Array(300).fill({ key }))
    const other = await openSlowStream(findHandler, 'watch')
    other.send({ createRequest: { key } })
    await settle()
    let sentBefore = 0
    vi.spyOn(other.responses, 'push').mockImplementation(() => (sentBefore = responses.length))
    put('a')
    await settle()
    expect([sentBefore, responses.length]).toEqual([128, 300])
  })

  it('yields to other work between requests that take long', async () => {
    let nowMs = 0
    const { send, store } = await openWatchers({ monotonicMs: () => (nowMs += 5) })
    for (let count = 0; count < 10; count += 1) send({ createRequest: { key } })
    await nextTurn()
    expect(store.stats.watchers).toBeLessThan(3)
  })

  it('sends for no further watcher once its client has stopped reading', async () => {
    const { take, put, stopReading, resumeReading } = await openWatchers({}, { key }, { key })
    stopReading()
    put('a')
    expect(await take()).toEqual(['0: events 2'])
    resumeReading()
    expect(await take()).toEqual(['1: events 2'])
  })

  it('sends a history of large values in responses of about 3 MiB, each with the revision that it reaches', async () => {
    const { send, put, responses } = await openWatchers({})
    for (let count = 0; count < 8; count += 1) put('a', 600_000)
    send({ createRequest: { key, startRevision: 2 } })
    await settle()
    expect(responses.slice(1).map(({ header, events }) => [events.length, header?.revision])).toEqual([
      [6, 7],
      [2, 9],
    ])
  })

  it('sends no history to a watcher that was cancelled before its turn, and frees its ID', async () => {
    const { send, take, put } = await openWatchers({})
    put('a')
    await take()
    send({ createRequest: { key: bytes('b') } })
    send({ createRequest: { key, startRevision: 2, watchId: 5n } })
    send({ cancelRequest: { watchId: 5n } })
    expect((await take()).slice(2)).toEqual(['5: cancelled'])
    send({ createRequest: { key, startRevision: 2, watchId: 5n } })
    expect((await take()).at(-1)).toBe('5: events 2')
  })

  it('fragments a response at the size limit, and sends a larger event alone', async () => {
    const settings = { ...defaultV3Settings, fragmentBytesMax: 1000 }
    const { take, put } = await openWatchers({ settings }, { key, fragment: true }, { key })
    for (const size of [2000, 400, 400, 400]) put('a', size)
    expect(await take()).toEqual(['0: events 2 …', '0: events 3,4 …', '0: events 5', '1: events 2,3,4,5'])
  })

  it('fills no fragment beyond the size limit, and loses no event', async () => {
    const settings = { ...defaultV3Settings, fragmentBytesMax: 300 }
    const { findHandler, put } = open({ settings })
    const { send, responses } = await openSlowStream(findHandler, 'watch')
    for (let count = 0; count < 100; count += 1) put('a', count % 7)
    send({ createRequest: { key, startRevision: 2, fragment: true, watchId: -2n } })
    await settle()
    const fragments = responses.slice(1)
    expect(Math.max(...fragments.map((one) => etcdMethods.watch.response.encode(one).length))).toBeLessThanOrEqual(300)
    expect(fragments.flatMap(({ events }) => events)).toHaveLength(100)
    expect(fragments.map(({ watchId, fragment, header }) => [watchId, fragment, header?.revision])).toEqual(
      fragments.map((_, at) => [-2n, at < fragments.length - 1, 101]),
    )
  })

  it('sends the events that it has taken before a compaction, and then the compacted revision', async () => {
    const { send, store, responses } = await openWatchers({})
    const events = [{ type: 'put', revision: 2, kv: keyValue.encode({ key }), prevKv: undefined }] as const
    const batches: WatchBatch[] = [{ kind: 'events', events, revision: 2 }]
    const take = (): WatchBatch => batches.shift() ?? { kind: 'compacted', compactRevision: 9 }
    vi.spyOn(store, 'watch').mockReturnValue({ isSynced: false, take, close() {}, [Symbol.dispose]() {} })
    send({ createRequest: { key } })
    await settle()
    expect(responses.slice(1)).toMatchObject([
      { events: [{ kv: { key } }], header: { revision: 2 }, canceled: false },
      { events: [], header: { revision: 0 }, canceled: true, compactRevision: 9 },
    ])
  })

  it('gives each of the watchers of one change the fields and the revision that are its own', async () => {
    const { send, take, put, responses } = await openWatchers({}, { key, prevKv: true }, { key })
    for (let count = 0; count < 1500; count += 1) put('b')
    put('a')
    await take()
    send({ createRequest: { ...all, startRevision: 2 } })
    put('a')
    await settle()
    const sent = responses.filter(({ events }) => events.length > 0)
    expect(sent.map(({ header }) => header?.revision)).toEqual(sent.map(({ events }) => events.at(-1)?.kv?.modRevision))
    const previousOf = (id: bigint) => sent.find(({ watchId }) => watchId === id)?.events[0]?.prevKv?.modRevision
    expect([previousOf(0n), previousOf(1n)]).toEqual([1502, undefined])
  })

  it("takes nothing from its connection's budget for a refused watcher, and returns all at its end", async () => {
    const api = open().apiOf({ kind: 'unix' })
    const large = { key: Buffer.alloc(16 * 2 ** 20, 'k') }
    const leaving = new AbortController()
    const first = await api.watch({ signal: leaving.signal })
    for (const createRequest of [{ ...large, rangeEnd: key }, large]) first.send({ createRequest })
    const responses = first[Symbol.asyncIterator]()
    for (const canceled of [true, false]) expect((await responses.next()).value).toMatchObject({ canceled })
    leaving.abort()
    await settle()
    expect((await watch(api, large)).created.canceled).toBe(false)
  })

  it('that requires a leader is ended only by three election timeouts in a row without one', async () => {
    const { api, replica, store, fireTimers, delaysMs } = open({ electionMs: 700 })
    const { leaderId } = replica
    for (let round = 0; round < 2; round += 1) {
      for (let count = 0; count < 2; count += 1) await watch(api, { key }, { hasleader: 'true' })
      const watcherCounts: number[] = []
      for (const hasLeader of [false, false, true, false, false, false, true]) {
        replica.leaderId = hasLeader ? leaderId : undefined
        fireTimers()
        await settle()
        watcherCounts.push(store.stats.watchers)
      }
      expect(watcherCounts).toEqual([2, 2, 2, 2, 2, 0, 0])
    }
    expect(new Set(delaysMs)).toEqual(new Set([700]))
  })

  it('gives the current term in the header of events', async () => {
    const { send, take, put, replica, responses } = await openWatchers({}, { key })
    put('a')
    await take()
    Object.assign(replica, { appliedTerm: 3 })
    send({ createRequest: { key, startRevision: 2 } })
    await settle()
    expect(responses.at(-1)).toMatchObject({ header: { raftTerm: 3 }, events: [{ type: 'PUT' }] })
  })

  it('ignores the cancellation of an unknown ID, and sends nothing after that of a known one', async () => {
    const { send, take, put } = await openWatchers({}, { key })
    for (const watchId of [7n, 0n]) send({ cancelRequest: { watchId } })
    put('a')
    expect(await take()).toEqual(['0: cancelled'])
  })

  it('reads no requests while its client reads no responses', async () => {
    const { send, take, store, stopReading, resumeReading } = await openWatchers({})
    stopReading()
    for (let count = 0; count < 5; count += 1) send({ createRequest: { key } })
    await take()
    expect(store.stats.watchers).toBe(1)
    resumeReading()
    expect(await take()).toHaveLength(4)
  })

  it('leaves no watcher and no timer when its client leaves', async () => {
    const { leave, store, timers } = await openWatchers(
      {},
      { key, progressNotify: true },
      { ...all, progressNotify: true },
    )
    expect(timers.size).toBe(1)
    leave()
    await settle()
    expect([store.stats.watchers, timers.size]).toEqual([0, 0])
  })

  it('is no longer monitored for a leader after its end', async () => {
    const { api, timers, fireTimers } = open()
    const leaving = new AbortController()
    await api.watch({ metadata: { hasleader: 'true' }, signal: leaving.signal })
    leaving.abort()
    await settle()
    fireTimers()
    expect(timers.size).toBe(0)
  })
})

it('no stream and no call within the process begins after the shutdown', async () => {
  const { api, local, closing } = open()
  closing.abort()
  await expect(watch(api, { key })).rejects.toThrow('server stopped')
  await expect(local.range({ key })).rejects.toThrow('server stopped')
})

describe('a keep-alive stream', () => {
  it('is not read while 1,024 renewals wait for the leader', async () => {
    const { findHandler, replica } = open()
    const renewals = vi.spyOn(replica.v3, 'renew').mockImplementation(() => undefined)
    const { send, responses } = await openSlowStream(findHandler, 'leaseKeepAlive')
    for (let count = 0; count < 3000; count += 1) send({ id: 1n })
    await settle()
    expect(renewals).toHaveBeenCalledTimes(1024)
    for (const [, onRenewed] of renewals.mock.calls.toReversed()) onRenewed({ kind: 'renewed', ttlSeconds: 5 })
    await settle()
    expect([responses.length, renewals.mock.calls.length]).toEqual([1024, 2048])
  })

  it('is not read while its client reads no responses', async () => {
    const { send, responses, stopReading, resumeReading } = await openSlowStream(open().findHandler, 'leaseKeepAlive')
    stopReading()
    for (let count = 0; count < 5; count += 1) send({ id: 1n })
    await settle()
    expect(responses).toHaveLength(1)
    resumeReading()
    await settle()
    expect(responses).toHaveLength(5)
  })
})

describe('a Snapshot stream', () => {
  function openLargeStore() {
    const opened = open()
    for (let index = 0; index < 40; index += 1) opened.put('a', 300_000)
    return opened
  }

  it('counts its remaining bytes down to 0, and leaves no timer', async () => {
    const { api, timers } = openLargeStore()
    const remaining: number[] = []
    for await (const { remainingBytes } of await api.snapshot()) remaining.push(remainingBytes)
    expect(remaining.slice(0, 2)).toSatisfy(([first, second]) => first > second)
    expect([remaining.at(-1), timers.size]).toEqual([0, 0])
  })

  it('keeps compacted revisions, and a physical compaction waits, until its client leaves', async () => {
    const { api, findHandler, store } = openLargeStore()
    const { leave, stopReading, resumeReading, responses } = await openSlowStream(findHandler, 'snapshot')
    stopReading()
    await api.compact({ revision: store.revision })
    const freed = [api.defragment({}), api.put({ key }).then(() => api.compact({ revision: 42, physical: true }))]
    const sizes = Promise.all(freed.map((call) => call.then(() => store.stats.sizeInUseBytes)))
    await settle()
    const sentCount = responses.length
    leave()
    resumeReading()
    expect(Math.max(...(await sizes))).toBeLessThan(1_000_000)
    expect(responses).toHaveLength(sentCount)
  })
})

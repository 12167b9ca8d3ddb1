import { once } from 'node:events'
import { createElection, type ElectionUpdate, type HeldLock, KvError, type LockOptions, withLock } from '@cluster/kv'
import { seededRandom } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { describe, expect, it } from 'vitest'
import { type ContenderOptions, createContender } from './contender.ts'

const key = '/locks/backup'

function start() {
  const time = createManualClock(0)
  const store = createModelKv({ clock: time })
  const join = (options?: ContenderOptions) => createContender(store, time, options)
  /** Holds the lock until `finish` is called. */
  const hold = ({ kv, clock } = join(), options: LockOptions = {}) => {
    const state: { lock?: HeldLock; sinceMs?: number; firedMs?: number; ended?: unknown; finish?: () => void } = {}
    const work = (lock: HeldLock): Promise<string> => {
      lock.signal.addEventListener('abort', () => Object.assign(state, { firedMs: time.monotonicMs() }))
      Object.assign(state, { lock, sinceMs: time.monotonicMs() })
      return new Promise((resolve) => Object.assign(state, { finish: () => resolve('done') }))
    }
    const end = (ended: unknown) => Object.assign(state, { ended })
    withLock(kv, key, { ttlSeconds: 10, clock, random: seededRandom(1), ...options }, work).then(end, end)
    return state
  }
  return { time, store, join, hold }
}

describe('withLock', () => {
  it('renews the lock while the work runs, and a waiter sends no request until the release', async () => {
    const { time, store, join, hold } = start()
    const waiter = join()
    const first = hold()
    await time.advance(0)
    const second = hold(waiter)
    await time.advance(0)
    const asked = waiter.requests.length
    await store.put('/locks/other', 'x')
    await time.advance(60_000)
    expect([first.lock?.signal.aborted, second.lock, waiter.requests.length]).toEqual([false, undefined, asked])
    first.finish?.()
    await time.advance(0)
    expect([first.ended, first.firedMs, second.sinceMs]).toEqual(['done', 60_000, 60_000])
    expect(second.lock?.token).toBeGreaterThan(first.lock?.token ?? Number.NaN)
  })

  it('releases the lock when the work throws, and leaves no timer', async () => {
    const { time, store } = start()
    const failing = withLock(store, key, { clock: time }, () => Promise.reject(new Error('broken')))
    await expect(failing).rejects.toThrow('broken')
    expect(await store.get(key)).toBeUndefined()
    await store[Symbol.asyncDispose]()
    expect(time.sleepers()).toBe(0)
  })

  it('fires the signal before the key expires, even if the renewal hangs, and does not report success', async () => {
    const { time, store, join, hold } = start()
    const holder = hold(join({ deliver: () => (time.nowMs() > 0 ? { requestMs: 20_000, answerMs: 0 } : undefined) }))
    await time.advance(9000)
    expect([holder.firedMs, (await store.get(key))?.key]).toEqual([8000, key])
    holder.finish?.()
    await time.advance(30_000)
    expect(holder.ended).toMatchObject({ code: 'kv/lock-lost' })
  })

  it('waits for a release that hangs only until the key expires, as a leader does', async () => {
    const { time, join, hold } = start()
    const hanging: ContenderOptions = {
      deliver: () => (time.nowMs() > 0 ? { requestMs: 60_000, answerMs: 0 } : undefined),
    }
    const holder = hold(join(hanging))
    const { kv, clock } = join(hanging)
    const campaign = createElection(kv, '/leader', { ttlSeconds: 10, clock }).campaign('a')
    await time.advance(1000)
    let hasResigned = false
    void (await campaign).close().then(() => {
      hasResigned = true
    })
    holder.finish?.()
    await time.advance(8999)
    expect([holder.ended, hasResigned]).toEqual([undefined, false])
    await time.advance(1)
    expect([holder.ended, hasResigned]).toEqual(['done', true])
  })

  it('says that the options are missing if the work is in their place', async () => {
    const call = Reflect.apply(withLock, undefined, [start().store, key, () => 1])
    await expect(call).rejects.toThrow('options is a function, expected an object before the work')
  })

  it('keeps the lock through an outage of half its TTL', async () => {
    const { time, join, hold } = start()
    const contender = join()
    const holder = hold(contender)
    await time.advance(2400)
    contender.connection.setUnavailable(true)
    await time.advance(5000)
    contender.connection.setUnavailable(false)
    await time.advance(60_000)
    expect(holder.lock?.signal.aborted).toBe(false)
  })

  it.each<[string, (signal: AbortSignal) => unknown]>([
    ['aborted', (signal) => expect(signal.aborted).toBe(true)],
    ['reason', (signal) => expect(signal.reason).toMatchObject({ code: 'kv/lock-lost' })],
    ['throwIfAborted', (signal) => expect(() => signal.throwIfAborted()).toThrow('was not renewed within 8000 ms')],
  ])('tells a paused holder of the loss through %s, before any of its timers has run', async (_, check) => {
    const { time, join, hold } = start()
    const contender = join()
    const holder = hold(contender)
    await time.advance(100)
    contender.pause()
    await time.advance(8000)
    expect(holder.firedMs).toBeUndefined()
    check(holder.lock?.signal ?? new AbortController().signal)
    expect(holder.firedMs).toBe(8100)
  })

  it('does not start the work on an answer that waited for a pause to end', async () => {
    const { time, join, hold } = start()
    const slow = join({ deliver: (method) => (method === 'put' ? { requestMs: 0, answerMs: 10 } : undefined) })
    const first = hold(slow)
    await time.advance(5)
    slow.pause()
    const second = hold()
    await time.advance(11_000)
    slow.resume()
    await time.advance(5000)
    expect([first.lock, second.lock?.signal.aborted]).toEqual([undefined, false])
  })

  it.each([0, 3000])('recovers from a write that timed out and was applied after %d ms', async (requestMs) => {
    const { time, store, join, hold } = start()
    const lost = [{ requestMs, answerMs: 1000, timesOut: true }]
    const contender = join({ deliver: (method) => (method === 'put' ? lost.pop() : undefined) })
    const holder = hold(contender)
    await time.advance(30_000)
    expect(holder.sinceMs).toBeLessThan(1100)
    expect(holder.lock?.signal.aborted).toBe(false)
    const entry = await store.get(key)
    expect(entry?.createdRevision ?? entry?.revision).toBe(holder.lock?.token)
  })

  it('keeps the lock when renewals time out and are applied', async () => {
    const { time, join, hold } = start()
    let puts = 0
    const deliver = (method: string) => ({
      requestMs: 0,
      answerMs: 500,
      timesOut: method === 'put' && puts++ % 2 === 1,
    })
    const holder = hold(join({ deliver }))
    await time.advance(60_000)
    expect(holder.lock?.signal.aborted).toBe(false)
  })

  it('does not wait for the TTL of its own key after a release that failed', async () => {
    const { time, join, hold } = start()
    const contender = join()
    const first = hold(contender)
    await time.advance(0)
    contender.connection.setUnavailable(true)
    first.finish?.()
    await time.advance(0)
    contender.connection.setUnavailable(false)
    const second = hold(contender)
    await time.advance(0)
    expect([first.ended, second.sinceMs]).toEqual(['done', 0])
  })

  it('excludes two holders on one connection, and notices a deleted key without deleting that of the next', async () => {
    const { time, store, join, hold } = start()
    const contender = join()
    const [first, second] = [hold(contender), hold(contender)]
    await time.advance(0)
    expect(second.lock).toBeUndefined()
    await store.deletePrefix('/locks')
    await time.advance(2500)
    first.finish?.()
    await time.advance(30_000)
    expect([first.firedMs, second.lock?.signal.aborted]).toEqual([2500, false])
    expect(first.ended).toMatchObject({ code: 'kv/lock-lost' })
  })

  it('gives up after waitMs, and names the holder or the outage', async () => {
    const { time, join, hold } = start()
    hold(join(), { holder: 'web-1' })
    await time.advance(0)
    const cut = join()
    cut.connection.setUnavailable(true)
    const waiters = [hold(join(), { waitMs: 0 }), hold(join(), { waitMs: 1000 }), hold(cut, { waitMs: 1000 })]
    await time.advance(999)
    const locked = { code: 'kv/locked', message: `the lock ${key} is held by web-1` }
    expect(waiters.map(({ ended }) => ended)).toMatchObject([locked, undefined, undefined])
    await time.advance(1)
    expect(waiters.map(({ ended }) => ended)).toMatchObject([locked, locked, { code: 'kv/unavailable' }])
  })

  it("ends the wait at the caller's signal, and keeps a held lock until its work returns", async () => {
    const { time, store, join, hold } = start()
    const stop = new AbortController()
    const [holder, waiter] = [hold(join(), { signal: stop.signal }), hold(join(), { signal: stop.signal })]
    await time.advance(100)
    stop.abort()
    await time.advance(60_000)
    expect([holder.firedMs, waiter.ended, await store.get(key)]).toMatchObject([100, { code: 'kv/aborted' }, { key }])
    holder.finish?.()
    await time.advance(0)
    expect([holder.ended, await store.get(key)]).toEqual(['done', undefined])
  })

  it('removes its key if the caller aborts while the write is in flight', async () => {
    const { time, store, join, hold } = start()
    const stop = new AbortController()
    const holder = hold(join({ deliver: () => ({ requestMs: 10, answerMs: 10 }) }), { signal: stop.signal })
    await time.advance(25)
    stop.abort()
    await time.advance(100)
    expect([holder.lock, holder.ended, await store.get(key)]).toMatchObject([
      undefined,
      { code: 'kv/aborted' },
      undefined,
    ])
  })

  it('reports the loss in place of the AbortError that it caused', async () => {
    const { time, store } = start()
    const working = withLock(store, key, { clock: time }, async ({ signal }) => {
      await store.delete(key)
      await once(new EventTarget(), 'never', { signal })
    }).catch((error: unknown) => error)
    await time.advance(3000)
    expect(await working).toMatchObject({ code: 'kv/lock-lost' })
  })

  it.each<[string, object, string]>([
    ['locks/a', {}, 'does not start with a slash'],
    ['/locks/_a', {}, 'hides from watches'],
    ['/directory', {}, 'names a directory'],
    [key, { ttl: 5 }, 'ttl is no option here'],
    [key, { ttlSeconds: 0.5 }, 'ttlSeconds is 0.5'],
    [key, { waitMs: Number.NaN }, 'waitMs is NaN'],
  ])('refuses %s with %j', async (name, options, message) => {
    const store = createModelKv()
    await store.put('/directory/a', '1')
    await expect(withLock(store, name, options, () => 1)).rejects.toThrow(message)
  })
})

it('an election reports each leader and an outage, and tells candidates with equal values apart', async () => {
  const { time, store, join } = start()
  const electionOf = ({ kv, clock } = join()) => createElection(kv, '/leader', { clock, random: seededRandom(1) })
  const [observer, dying, stop] = [join(), join(), new AbortController()]
  const seen: ElectionUpdate[] = []
  const observing = (async () => {
    for await (const update of electionOf(observer).observe({ signal: stop.signal })) seen.push(update)
  })()
  await time.advance(0)
  const first = await electionOf(dying).campaign('web')
  const waiting = electionOf().campaign('web')
  await time.advance(20_000)
  expect(await electionOf().leader()).toEqual({ value: 'web', token: first.token })
  observer.connection.setUnavailable(true)
  dying.pause()
  await time.advance(10_000)
  const second = await waiting
  expect([first.signal.aborted, second.signal.aborted]).toEqual([true, false])
  dying.resume()
  await first.close()
  observer.connection.setUnavailable(false)
  await time.advance(5000)
  await second.close()
  await time.advance(0)
  stop.abort()
  await observing
  expect(seen).toMatchObject([
    { kind: 'no-leader' },
    { kind: 'leader', value: 'web', token: first.token },
    { kind: 'unavailable' },
    { kind: 'leader', value: 'web', token: second.token },
    { kind: 'no-leader' },
  ])
  expect([second.signal.aborted, await store.get('/leader')]).toEqual([true, undefined])
})

/** Half of the contenders use `withLock`, and half an election on the same key. */
async function simulate(seed: number) {
  const time = createManualClock(0)
  const store = createModelKv({ clock: time, historyMax: 20 })
  const random = seededRandom(seed)
  const upTo = (most: number): number => most * random.next()
  const holders: (HeldLock & { readonly contender: ReturnType<typeof createContender> })[] = []
  const violations: string[] = []
  let hasFaults = true

  const deliver = () =>
    hasFaults && upTo(1) < 0.1
      ? { requestMs: upTo(1) ** 3 * 6000, answerMs: upTo(1500), timesOut: upTo(1) < 0.5 }
      : undefined
  const launch = (number: number) => {
    const contender = createContender(store, time, { clockRate: 0.9 + upTo(0.2), deliver })
    const { kv, clock } = contender
    const work = async (lock: HeldLock): Promise<void> => {
      if (holders.some(({ token }) => token >= lock.token)) violations.push(`token ${lock.token} does not rise`)
      // Reading the signal of a paused holder gives what it would see first if it woke now.
      const others = holders.filter(({ signal }) => !signal.aborted)
      for (const { token } of others) violations.push(`${token} and ${lock.token} both hold at ${time.nowMs()} ms`)
      holders.push({ ...lock, contender })
      await clock.sleep(upTo(1) ** 2 * 4000, lock.signal)
    }
    const settings = { ttlSeconds: 2, clock, random }
    void (async () => {
      for (;;) {
        if (number % 2 === 0) await withLock(kv, key, settings, work).catch(expectLoss)
        else {
          const leadership = await createElection(kv, key, settings).campaign('same')
          if (!leadership.signal.aborted) await work(leadership)
          await leadership.close()
        }
        await clock.sleep(upTo(300))
      }
    })()
    return contender
  }
  const expectLoss = (error: unknown) => expect(error).toMatchObject({ code: 'kv/lock-lost' })
  const contenders = Array.from({ length: 20 }, (_, number) => launch(number))

  const forAWhile = (begin: () => void, end: () => void): void => {
    begin()
    void time.sleep(upTo(4000)).then(end)
  }
  while (time.nowMs() < 60_000) {
    await time.advance(upTo(2500))
    const last = holders.at(-1)
    const holder = last === undefined ? -1 : contenders.indexOf(last.contender)
    const number = holder >= 0 && upTo(1) < 0.7 ? holder : Math.floor(upTo(20))
    const victim = contenders[number]
    if (victim === undefined || victim.isPaused()) continue
    const { pause, resume, connection } = victim
    const faults = [
      () => {
        pause()
        contenders[number] = launch(number)
      },
      () => forAWhile(pause, () => resume((due) => (upTo(1) < 0.5 ? due : due.toReversed()))),
      () =>
        forAWhile(
          () => connection.setUnavailable(true),
          () => connection.setUnavailable(false),
        ),
      () =>
        forAWhile(
          () => store.freeze(),
          () => store.thaw(),
        ),
    ]
    faults[Math.floor(upTo(faults.length))]?.()
  }
  hasFaults = false
  await time.advance(10_000)
  const before = holders.length
  await time.advance(5000)
  const losses = holders.filter(({ signal }) => signal.reason?.code === 'kv/lock-lost').length
  return { violations, losses, tokens: holders.map(({ token }) => token), hasRecovered: holders.length > before }
}

describe('20 contenders under kills, pauses, partitions, clock drift and outages of the store', () => {
  const seeds = sampleSeeds(30)
  it.each(seeds)('never hold the lock together, and their tokens only rise (seed %d)', async (seed) => {
    const run = await simulate(seed)
    expect(run).toMatchObject({ violations: [], hasRecovered: true })
    expect(run.losses).toBeGreaterThan(1)
    expect(run.tokens.length).toBeGreaterThan(10)
    if (seed === 1) expect(await simulate(seed)).toEqual(run)
  })
})

it.each([
  ['kv/unavailable', true],
  ['kv/timeout', true],
  ['kv/invalid-answer', true],
  ['kv/compacted', true],
  ['kv/refused', false],
  ['kv/closed', false],
] as const)('a contender that gets %s tries again: %s', async (code, isAcquired) => {
  const { time, join, hold } = start()
  const contender = join()
  const failures = [new KvError(code, 'it failed')]
  const get: typeof contender.kv.get = (name) =>
    failures.length > 0 ? Promise.reject(failures.pop()) : contender.kv.get(name)
  const holder = hold({ ...contender, kv: { ...contender.kv, get } })
  await time.advance(1000)
  expect(holder).toMatchObject(isAcquired ? { lock: expect.anything() } : { ended: { code } })
})

import { describe, expect, it } from 'vitest'
import {
  type LastPublishedState,
  nextAllowedChangeAtMs,
  planStatePublishing,
  rateLimitAfterChange,
  type StatePublishInput,
  ttlRefreshAfterMs,
} from './publication-plan.ts'

const value = { loadState: 'loaded', activeState: 'active', subState: 'running', machine: 'm', hash: 'aa' }
const plan = (change: Partial<StatePublishInput>) =>
  [
    ...planStatePublishing({
      states: new Map(),
      undecided: new Set(),
      launched: new Set(),
      published: new Map(),
      nowMs: 10_000,
      refreshMs: 3000,
      ...change,
    }).values(),
  ].flatMap((tasks) => tasks.map(({ kind }) => kind))

describe('what is published', () => {
  const states = new Map([['a.service', value]])
  const failed = new Map([['a.service', { ...value, activeState: 'failed' }]])
  const launched = new Set(['a.service'])
  const undecided = new Set(['a.service'])
  const fresh = new Map([['a.service', { state: { value, atMs: 9000 }, heartbeatAtMs: 9000 }]])
  const stopped = (stoppedAtMs: number) =>
    new Map([['a.service', { state: { value, atMs: 9000 }, heartbeatAtMs: 9000, stoppedAtMs }]])
  const old = new Map([['a.service', { state: { value, atMs: 7000 }, heartbeatAtMs: 7000 }]])
  const flapping = new Map([['a.service', { state: { value, atMs: 9000 }, heartbeatAtMs: 9000, busyUntilMs: 14_001 }]])

  it.each([
    ['a new unit', { states, launched }, ['put-state', 'start-heartbeat']],
    ['a unit that is only loaded', { states }, ['put-state']],
    ['nothing new', { states, launched, published: fresh }, []],
    ['what would expire soon', { states, launched, published: old }, ['refresh-state', 'refresh-heartbeat']],
    ['a unit that was stopped', { states, published: fresh }, ['note-stop']],
    ['a unit that was stopped a moment ago', { states, published: stopped(9001) }, []],
    ['a unit that was stopped a while ago', { states, published: stopped(9000) }, ['stop-heartbeat']],
    ['a unit that was started again', { states, launched, published: stopped(9900) }, ['refresh-heartbeat']],
    ['a unit that was stopped and unloaded', { published: stopped(9900) }, ['remove-state', 'stop-heartbeat']],
    ['a unit that is gone', { published: fresh }, ['remove-state', 'stop-heartbeat']],
    ['a change', { states: failed, launched, published: fresh }, ['put-state']],
    ['a change of a unit that changes all the time', { states: failed, launched, published: flapping }, []],
    ['a unit of which nothing can be said yet', { undecided, launched, published: fresh }, []],
    ['a new one of which nothing can be said yet', { undecided, launched }, ['start-heartbeat']],
    ['a unit whose text cannot be read', { launched, published: fresh }, ['remove-state']],
  ])('of %s', (_what, change, expected) => expect(plan(change)).toEqual(expected))

  const serving = { ...value, report: { ports: { main: 80 }, health: { status: 'passing' } } } as const
  const draining = { ...serving, activeState: 'deactivating' }
  const throttled = (state: typeof value) =>
    new Map([['a.service', { state: { value: state, atMs: 9000 }, busyUntilMs: 14_001 }]])

  it('of a unit that stops serving is not delayed by the rate limit or by its log, but its return is', () => {
    expect(plan({ states: new Map([['a.service', draining]]), published: throttled(serving) })).toEqual(['put-state'])
    expect(plan({ undecided, published: throttled(serving) })).toEqual(['put-state'])
    expect(plan({ states: new Map([['a.service', serving]]), published: throttled(draining) })).toEqual([])
  })

  it.each([
    [120, 96_000],
    [30, 24_000],
    [10, 5000],
    [6, 3000],
  ])('with a TTL of %i s is refreshed after %i ms', (ttl, ms) => expect(ttlRefreshAfterMs(ttl)).toBe(ms))

  it('of a unit that changes all the time is five changes at once, then one a second', () => {
    let last: LastPublishedState = {}
    const at: number[] = []
    for (let nowMs = 0; nowMs < 4000; nowMs += 100) {
      if (nextAllowedChangeAtMs(last) > nowMs) continue
      at.push(nowMs)
      last = { busyUntilMs: rateLimitAfterChange(last, nowMs) }
    }
    expect(at).toEqual([0, 100, 200, 300, 400, 1000, 2000, 3000])
  })
})

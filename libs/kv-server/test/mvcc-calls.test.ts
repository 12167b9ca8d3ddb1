/** Which calls a v3 request makes of the replica, and what it makes of their answers. */
import { createMvccStore, createStore, growthBytesOf, type MvccCommand, type Operation } from '@cluster/kv-store'
import { silentLogger } from '@cluster/prelude'
import type { ProposalCancellation, ProposalFailure } from '@cluster/replica/internal'
import { describe, expect, it } from 'vitest'
import { setCommand } from '../src/replica/commands.ts'
import { createMvccReplica, type MvccReplicaOptions } from '../src/replica/mvcc-replica.ts'
import { applyCommand } from '../src/replica/store-machine.ts'
import type { LoggedCommand } from '../src/replica/stores.ts'
import { createMemoryReplica } from './memory-replica.ts'

const put = (key: string, valueBytes = 1) => ({ kind: 'put', key, value: new Uint8Array(valueBytes) }) as const
const copy = (key: string) => ({ ...put(key, 0), ignoreValue: true })
const txn = (success: Operation[], failure: Operation[] = []): Operation => ({
  kind: 'txn',
  compare: [],
  success,
  failure,
})
const grant = (id: bigint, ttlSeconds: number) => ({ kind: 'lease-grant', id, ttlSeconds }) as const
const timedOut = { kind: 'failed', failure: 'timeout' }

/** A member whose calls wait until the test answers them. `freeBytes` is what the quota leaves after `commands`. */
function open(
  commands: readonly LoggedCommand[] = [],
  { freeBytes = 1e9, ...options }: Partial<MvccReplicaOptions> & { freeBytes?: number } = {},
) {
  const stores = { store: createStore(), mvcc: createMvccStore() }
  const clock = { nowMs: 0 }
  let index = 0
  const apply = (command: LoggedCommand) => applyCommand(stores, command, { index: ++index, timeMs: clock.nowMs })
  for (const command of commands) apply(command)
  type Answer = (failure: ProposalFailure | undefined, leftMs: number | undefined) => void
  const waiting: { readonly call: string; readonly answer: Answer }[] = []
  const [settled, callers]: [unknown[], (ProposalCancellation | undefined)[]] = [[], []]
  const v3 = createMvccReplica(
    stores,
    {
      status: createMemoryReplica().status,
      nowMs: () => clock.nowMs,
      propose: (command, settle, caller) => {
        callers.push(caller)
        const answer: Answer = (failure) =>
          settle(failure ? { kind: 'failed', failure } : { kind: 'applied', outcome: apply(command), index, term: 1 })
        waiting.push({ call: command.kind, answer })
      },
      readIndex: (answer) => void waiting.push({ call: 'read index', answer }),
      renewLease: ({ id, ttlMs }, answer) => void waiting.push({ call: `renew ${id} for ${ttlMs}`, answer }),
      readLease: (id, answer) => void waiting.push({ call: `read ${id}`, answer }),
    },
    {
      timers: { nextTurn: (callback) => void waiting.push({ call: 'next turn', answer: callback }) },
      log: silentLogger,
      reclaim: (answer = () => undefined) => void waiting.push({ call: 'reclaim', answer }),
      quotaBytes: stores.store.sizeInUseBytes + stores.mvcc.sizeInUseBytes + freeBytes,
      ...options,
    },
  )
  const settle = (outcome: unknown): void => void settled.push(outcome)
  /** Answers the oldest call, and returns its name. */
  const answer = (failure?: ProposalFailure, leftMs?: number): string | undefined => {
    const next = waiting.shift()
    next?.answer(failure, leftMs)
    return next?.call
  }
  const answerAll = (): (string | undefined)[] => {
    const calls = []
    while (waiting.length > 0) calls.push(answer())
    return calls
  }
  const submit = (command: MvccCommand): void => v3.submit(command, settle)
  return { v3, clock, apply, submit, settle, settled, callers, answer, answerAll }
}

describe('a request', () => {
  const read = { kind: 'range', key: 'a' } as const
  const stale = { ...read, serializable: true }

  it.each<[string, MvccCommand, string[]]>([
    ['a serializable range', stale, []],
    ['a range', read, ['read index']],
    ['a transaction of serializable ranges', txn([stale], [stale]), []],
    ['a transaction with one linearizable range', txn([stale], [read]), ['read index']],
    ['a transaction that might write', txn([stale], [put('a')]), ['txn']],
    ['a nested transaction', txn([txn([stale])]), ['txn']],
    ['an invalid write', put(''), []],
    ['more operations than the setting allows', txn([put('a'), put('b'), put('c')]), []],
  ])('for %s makes its calls, and is settled once', (_, command, calls) => {
    const { submit, settled, answerAll } = open([], { txnOperationsMax: 2 })
    submit(command)
    expect([settled.length, answerAll(), settled.length]).toEqual([1 - calls.length, calls, 1])
  })

  it('reads the state as of its read index, and nothing if that fails', () => {
    const { submit, apply, settled, answer } = open()
    for (const failure of [undefined, 'timeout'] as const) {
      submit(read)
      apply(put('a'))
      answer(failure)
    }
    expect(settled).toMatchObject([{ count: 1, revision: 2 }, timedOut])
  })

  it('passes its caller on, so that a write can be abandoned', () => {
    const { v3, settle, callers } = open()
    const caller = { isGone: false }
    for (const command of [put('a'), copy('a')]) v3.submit(command, settle, caller)
    expect(callers).toEqual([caller, caller])
  })
})

describe('the quota', () => {
  const filled = [put('a', 5000), setCommand('/1/key', 'x'.repeat(5000)), grant(1n, 5)]

  it.each([
    [0, 'put', { kind: 'put' }, true],
    [1, 'alarm', { code: 'no-space' }, false],
  ])('covers both stores; a write that exceeds it by %i bytes proposes: %s', (excess, call, outcome, isAdmitted) => {
    const growthBytes = growthBytesOf(put('b'))
    const { v3, submit, settled, answerAll } = open(filled, { freeBytes: growthBytes - excess })
    expect(v3.admitV2Write(growthBytes)).toBe(isAdmitted)
    submit(put('b'))
    expect([settled.length, answerAll(), settled]).toMatchObject([0, [call], [outcome]])
  })

  it('is 2 GiB by default', () => expect(open([], { quotaBytes: undefined }).v3.quotaBytes).toBe(2 * 2 ** 30))

  it('refuses a write also if its alarm is not committed, and raises the alarm at the next one', () => {
    const { v3, submit, settled, answer } = open([], { freeBytes: 0 })
    for (const failure of ['timeout', undefined] as const) {
      submit(put('a'))
      answer(failure)
    }
    expect([settled, v3.store.alarms]).toMatchObject([Array(2).fill({ code: 'no-space' }), [{ type: 'no-space' }]])
  })

  it('counts every value that a transaction may copy, at any depth', () => {
    const { submit, answerAll } = open([put('a', 5000), put('b', 5000)], { freeBytes: 8000 })
    submit(txn([copy('a'), txn([], [copy('b')])]))
    submit(txn([copy('a'), txn([], [put('b')])]))
    expect(answerAll()).toEqual(['alarm', 'txn'])
  })

  it('reserves 1.5 MiB for each waiting copy of a small value, until the copy is applied or fails', () => {
    const { submit, settled, answer, answerAll } = open([put('a')], { freeBytes: 3 * 2 ** 20 })
    for (let count = 0; count < 3; count += 1) submit(copy('a'))
    answer('timeout')
    for (let count = 0; count < 2; count += 1) submit(copy('a'))
    answerAll()
    const tooMany = { failure: 'too-many' }
    expect(settled).toMatchObject([tooMany, timedOut, tooMany, { kind: 'put' }, { kind: 'put' }])
  })
})

describe('a renewal', () => {
  const inLog = ['next turn', 'lease-renew']
  const cases: [string, LoggedCommand[], LoggedCommand[], string[], number][] = [
    ['of five minutes', [grant(1n, 300)], [], ['renew 1 for 300000'], 300],
    ['of more', [grant(1n, 301)], [], ['renew 1 for 301000', ...inLog], 301],
    ['that is unknown', [], [], ['renew 1 for 1000'], 0],
    ['that is revoked meanwhile', [grant(1n, 5)], [{ kind: 'lease-revoke', id: 1n }], ['renew 1 for 5000'], 0],
    ['whose grant arrives meanwhile', [], [grant(1n, 5)], ['renew 1 for 1000', 'renew 1 for 5000'], 5],
  ]

  it.each(cases)('of a lease %s makes its calls', (_, before, meanwhile, calls, ttlSeconds) => {
    const { v3, apply, settle, settled, answerAll } = open(before)
    v3.renew(1n, settle)
    meanwhile.forEach(apply)
    expect([answerAll(), settled]).toEqual([calls, [{ kind: 'renewed', ttlSeconds }]])
  })

  it.each(cases)('of a lease %s fails if its last call does', (_, before, meanwhile, calls) => {
    const { v3, apply, settle, settled, answer, answerAll } = open(before)
    v3.renew(1n, settle)
    meanwhile.forEach(apply)
    for (const _ of calls.slice(1)) answer()
    answer('timeout')
    expect([answerAll(), settled]).toEqual([[], [timedOut]])
  })

  it('shares an entry with at most 9,999 others, and gets the TTL of its own lease', () => {
    const { v3, settle, settled, answerAll } = open([grant(1n, 500), grant(2n, 900), grant(3n, 700)])
    for (let count = 0; count < 10_000; count += 1) v3.renew(count === 1 ? 2n : 1n, settle)
    v3.renew(3n, settle)
    expect(answerAll().slice(10_001)).toEqual([...inLog, 'lease-renew'])
    expect([0, 1, 9999, 10_000].map((at) => settled[at])).toMatchObject(
      [500, 900, 500, 700].map((ttlSeconds) => ({ ttlSeconds })),
    )
  })
})

describe('the time to live', () => {
  it.each<[string, LoggedCommand[], number | undefined, string, number | undefined]>([
    ["a short lease is the leader's", [grant(1n, 300)], 700, 'read 1', 700],
    ['one that is due is 0', [grant(1n, 300)], 0, 'read 1', 0],
    ['one that the leader has not applied is almost its TTL', [grant(1n, 5)], undefined, 'read 1', 4999],
    ["a long lease is the log's", [grant(1n, 301)], 700, 'read 1', 299_000],
    ['an unknown lease is undefined', [], 700, 'read 1', undefined],
  ])('of %s', (_, commands, leftMs, call, remainingMs) => {
    const { v3, apply, clock, settle, settled, answer } = open(commands.slice(1))
    for (let count = 0; count < 2; count += 1) v3.timeToLive(1n, settle)
    // The member applies the grant only while it waits.
    commands.slice(0, 1).forEach(apply)
    clock.nowMs = 2000
    expect([answer(undefined, leftMs), answer('timeout')]).toEqual([call, call])
    expect(settled).toEqual([{ kind: 'read', remainingMs }, timedOut])
  })

  it('of an imported lease without a deadline is almost its TTL', () => {
    const { v3, settle, settled, answer } = open()
    v3.store.load({ compactRevision: -1, leases: [{ id: 1n, ttlSeconds: 400 }], versions: [] })
    v3.timeToLive(1n, settle)
    answer(undefined, 700)
    expect(settled).toEqual([{ kind: 'read', remainingMs: 399_999 }])
  })
})

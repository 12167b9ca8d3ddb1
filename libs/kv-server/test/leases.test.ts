/** Leases of both APIs on three members: renewals stay out of the log, and an election shortens none. */
import { createMvccStore, createStore } from '@cluster/kv-store'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createEmbeddedKv } from '../src/embedded.ts'
import { createStoreLeases } from '../src/replica/leases.ts'
import type { RunningReplica } from '../src/replica/store-replica.ts'
import { createCluster, ids } from './local-cluster.ts'

async function open() {
  const cluster = createCluster()
  const { settle, until, clock, network } = cluster
  const members = await settle(Promise.all(ids.map((id) => cluster.start(id))))
  onTestFinished(() => settle(Promise.all(members.map((member) => member.close(0)))).then(() => undefined))
  const leader = await until(() => members.find(({ status }) => status.isLeader))
  const [follower = leader, other = leader] = members.filter((member) => member !== leader)
  const kvOf = (replica: RunningReplica) =>
    createEmbeddedKv({ replica, closed: new AbortController().signal, failure: () => undefined, entryBytesMax: 4096 })
      .kv
  const apis = {
    v2: {
      grant: (at: RunningReplica) => settle(kvOf(at).put('/key', 'x', { ttlSeconds: 4, isLeased: true })),
      renew: async (at: RunningReplica) => {
        const options = { ttlSeconds: 4, isRefresh: true, onlyIf: { kind: 'value', value: 'x' } } as const
        return (await settle(kvOf(at).put('/key', 'x', options))).ok
      },
      exists: (at: RunningReplica) => at.store.valueOf('/1/key') !== undefined,
    },
    v3: {
      grant: (at: RunningReplica) =>
        settle(new Promise((resolve) => at.v3.submit({ kind: 'lease-grant', id: 1n, ttlSeconds: 4 }, resolve))),
      renew: (at: RunningReplica) =>
        settle(
          new Promise((resolve) => at.v3.renew(1n, (end) => resolve(end.kind === 'renewed' && end.ttlSeconds > 0))),
        ),
      exists: (at: RunningReplica) => at.v3.store.leases.has(1n),
    },
  }
  return {
    ...cluster,
    apis,
    kvOf,
    leader,
    follower,
    other,
    cutOff: ({ status: { memberId } }: RunningReplica): void => {
      network.passes = ({ from, to }) => from !== memberId && to !== memberId
    },
    /** The time from now until the condition holds. */
    timeUntil: async (holds: () => boolean): Promise<number> => {
      const fromMs = clock.monotonicMs()
      await until(holds)
      return clock.monotonicMs() - fromMs
    },
  }
}

const apiNames = ['v2', 'v3'] as const

it.each(apiNames)('%s: renewals append nothing, and the lease ends one TTL after the last', async (name) => {
  const { apis, leader, follower, other, pass, timeUntil } = await open()
  const { grant, renew, exists } = apis[name]
  await grant(follower)
  const { appliedIndex } = follower
  for (const member of [leader, follower, other]) {
    await pass(2000)
    expect(await renew(member)).toBe(true)
  }
  expect([leader.appliedIndex, follower.appliedIndex]).toEqual([appliedIndex, appliedIndex])
  expect(await timeUntil(() => !exists(follower))).toSatisfy((ms: number) => ms >= 3980 && ms <= 4150)
  expect(await renew(follower)).toBe(false)
})

it.each(apiNames)('%s: a leader without a quorum confirms no renewal', async (name) => {
  const { apis, leader, cutOff } = await open()
  await apis[name].grant(leader)
  cutOff(leader)
  expect(await apis[name].renew(leader).catch(() => false)).toBe(false)
})

it('a renewal that waits for the leader ends as soon as its signal fires', async () => {
  const { apis, follower, cutOff, kvOf, pass } = await open()
  await apis.v2.grant(follower)
  cutOff(follower)
  const caller = new AbortController()
  const options = { ttlSeconds: 4, isRefresh: true, onlyIf: { kind: 'value', value: 'x' } } as const
  const renewal = kvOf(follower).put('/key', 'x', { ...options, signal: caller.signal })
  await pass(100)
  caller.abort()
  await expect(renewal).rejects.toMatchObject({ code: 'kv/aborted' })
})

it.each(['leader', 'other'] as const)(
  'a key that was renewed at the %s expires on time after an election, although the new leader has not seen that',
  async (asked) => {
    const cluster = await open()
    const { apis, leader, follower, other, cutOff, network, pass, timeUntil } = cluster
    await apis.v2.grant(leader)
    await pass(3000)
    await apis.v2.renew(leader)
    await pass(1500)
    cutOff(follower)
    await apis.v2.renew(cluster[asked])
    const { memberId: leaderId } = leader.status
    network.passes = ({ type, from, to }) =>
      from !== leaderId && to !== leaderId && !(type === 'request-pre-vote' && from === other.status.memberId)
    expect(await timeUntil(() => !apis.v2.exists(follower))).toSatisfy((ms: number) => ms >= 3980 && ms <= 4150)
    expect(follower.status.isLeader).toBe(true)
  },
)

it('a new leader gives a short lease of v3 its full TTL, and tells every member how much is left', async () => {
  const { apis, leader, follower, other, cutOff, pass, settle, timeUntil, until } = await open()
  await apis.v3.grant(leader)
  await pass(1000)
  cutOff(leader)
  await until(() => follower.status.isLeader || other.status.isLeader)
  await pass(1000)
  for (const member of [follower, other]) {
    const left = await settle(new Promise((resolve) => member.v3.timeToLive(1n, resolve)))
    expect(left).toEqual({ kind: 'read', remainingMs: expect.closeTo(3000, -2.5) })
  }
  expect(await timeUntil(() => !apis.v3.exists(follower))).toSatisfy((ms: number) => ms >= 2800 && ms <= 3150)
})

it.each(apiNames)('%s: a lease that is restored from a snapshot still expires', async (name) => {
  const { apis, leader, follower, other, settle, start, timeUntil } = await open()
  await apis[name].grant(leader)
  await settle(Promise.all([leader, follower, other].map((member) => member.snapshot().then(() => member.close(0)))))
  const members = await settle(Promise.all(ids.map((id) => start(id))))
  expect(members.map(apis[name].exists)).toEqual([true, true, true])
  expect(await timeUntil(() => !members.some(apis[name].exists))).toBeLessThanOrEqual(4150)
  await settle(Promise.all(members.map((member) => member.close(0))))
})

it('a leased key shows its TTL, keeps its revision, and is reported as expired', async () => {
  const { apis, follower, kvOf, pass, settle } = await open()
  const kv = kvOf(follower)
  await apis.v2.grant(follower)
  const { revision, entries } = await kv.range('/')
  await pass(1000)
  await apis.v2.renew(follower)
  expect([entries, await kv.get('/key')]).toEqual([[{ key: '/key', value: 'x', revision, ttlSeconds: 4 }], entries[0]])
  const ended = new AbortController()
  const { value } = await settle(kv.watch('/', revision, ended.signal)[Symbol.asyncIterator]().next())
  ended.abort()
  expect(value).toMatchObject([{ type: 'delete', key: '/key', expired: true }])
})

it('only the holder renews a leased key, and an ordinary write ends the lease', async () => {
  const { apis, follower, kvOf, pass, settle } = await open()
  const kv = kvOf(follower)
  await apis.v2.grant(follower)
  const stranger = { ttlSeconds: 4, isRefresh: true, onlyIf: { kind: 'value', value: 'y' } } as const
  expect((await settle(kv.put('/key', 'y', stranger))).ok).toBe(false)
  await settle(kv.put('/key', 'y'))
  await pass(4500)
  expect(await kv.get('/key')).toEqual({ key: '/key', value: 'y', revision: expect.any(Number) })
})

describe('a long lease of v3', () => {
  async function openWithLease(ttlSeconds: number) {
    const cluster = await open()
    const { leader, settle, clock } = cluster
    await settle(new Promise((resolve) => leader.v3.submit({ kind: 'lease-grant', id: 1n, ttlSeconds }, resolve)))
    return {
      ...cluster,
      passSeconds: async (seconds: number): Promise<void> => {
        for (let step = 0; step < 4 * seconds; step += 1) {
          clock.pass(250)
          for (let turn = 0; turn < 3; turn += 1) await new Promise(setImmediate)
        }
      },
      secondsLeftAt: async (member: RunningReplica): Promise<number> => {
        type Left = Parameters<Parameters<RunningReplica['v3']['timeToLive']>[1]>[0]
        const left = await settle(new Promise<Left>((resolve) => member.v3.timeToLive(1n, resolve)))
        return left.kind === 'read' ? (left.remainingMs ?? -1000) / 1000 : Number.NaN
      },
    }
  }

  it.each([60, 3600])('of %i s keeps the time since its last renewal when the leader changes', async (ttlSeconds) => {
    const { apis, leader, follower, other, cutOff, until, passSeconds, secondsLeftAt } = await openWithLease(ttlSeconds)
    await passSeconds(10)
    await apis.v3.renew(leader)
    await passSeconds(15)
    cutOff(leader)
    await until(() => follower.status.isLeader || other.status.isLeader)
    expect(ttlSeconds - (await secondsLeftAt(follower))).toSatisfy((seconds: number) => seconds >= 15 && seconds < 20)
  })

  it('keeps it when all members restart, and then ends on time', async () => {
    const { apis, leader, follower, other, settle, start, passSeconds, secondsLeftAt } = await openWithLease(310)
    await passSeconds(20)
    await apis.v3.renew(follower)
    await passSeconds(100)
    await settle(Promise.all([leader, follower, other].map((member) => member.close(0))))
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const left = await secondsLeftAt(members[0] ?? leader)
    expect(left).toSatisfy((seconds: number) => seconds > 200 && seconds <= 210)
    await passSeconds(Math.floor(left) - 1)
    expect(members.map(apis.v3.exists)).toEqual([true, true, true])
    await passSeconds(4)
    expect(members.map(apis.v3.exists)).toEqual([false, false, false])
    await settle(Promise.all(members.map((member) => member.close(0))))
  })

  it('that was imported gets a deadline in the log, once', () => {
    const stores = { store: createStore(), mvcc: createMvccStore() }
    stores.mvcc.load({ compactRevision: -1, leases: [{ id: 1n, ttlSeconds: 3600 }], versions: [] })
    const leases = createStoreLeases(stores)
    leases.noteRestored()
    const [imported] = leases.take()
    const command = { kind: 'lease-renew', ids: [1n] } as const
    expect([imported?.graceMs, imported?.expiry(5000)]).toEqual([1000, command])
    stores.mvcc.apply(command, { timeMs: 5000 })
    expect(imported?.expiry(6000)).toBeUndefined()
  })

  it('is renewed for its whole TTL by a member that had not applied its grant', async () => {
    const { apis, leader, follower, cutOff, network, settle } = await open()
    cutOff(follower)
    await settle(new Promise((resolve) => leader.v3.submit({ kind: 'lease-grant', id: 1n, ttlSeconds: 600 }, resolve)))
    const granted = leader.v3.store.leases.get(1n)?.deadlineMs ?? 0
    network.passes = () => true
    expect([apis.v3.exists(follower), await apis.v3.renew(follower)]).toEqual([false, true])
    expect(follower.v3.store.leases.get(1n)?.deadlineMs).toBeGreaterThan(granted)
  })
})

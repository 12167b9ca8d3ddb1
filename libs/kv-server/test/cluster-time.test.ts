/** Wrong wall clocks at a cold start, and the way back from a wrong cluster time. */
import { describe, expect, it } from 'vitest'
import { resetClock } from '../src/replica/reset-clock.ts'
import type { RunningReplica } from '../src/replica/store-replica.ts'
import { createCluster, ids } from './local-cluster.ts'
import { propose, set } from './local-replica.ts'

const dayMs = 86_400_000
const yearMs = 365 * dayMs

/** A stopped cluster that has a key with a TTL of one day. */
async function stoppedCluster(foundedAheadMs = 0) {
  const aheadMs = new Map(ids.map((id) => [id, foundedAheadMs]))
  const cluster = createCluster({ aheadMs: (id) => aheadMs.get(id) ?? 0 })
  const startAll = (some = ids) => cluster.settle(Promise.all(some.map((id) => cluster.start(id))))
  const stop = (members: readonly RunningReplica[]) => cluster.settle(Promise.all(members.map((one) => one.close(20))))
  const members = await startAll()
  for (const member of members) await cluster.settle(propose(member, set('key', 'x', member.nowMs() + dayMs)))
  await stop(members)
  /** The remaining TTL of the key and the error of the calendar time, both in minutes. */
  const observe = (member: RunningReplica) => ({
    ttl: Math.round(((member.store.deadlineOf('/1/key') ?? Number.NaN) - member.nowMs()) / 60_000),
    error: Math.round(Math.abs(member.nowMs() + member.clockOffsetMs() - cluster.clock.nowMs()) / 60_000),
  })
  return { ...cluster, aheadMs, startAll, stop, observe }
}

describe.each([
  ['ahead', yearMs],
  ['behind', -yearMs],
])('a year %s', (_, offMs) => {
  it('one clock of three does not move the time at a cold start, although its member leads', async () => {
    const { aheadMs, clock, network, observe, startAll, stop } = await stoppedCluster()
    aheadMs.set('a1', offMs)
    clock.wallMs += 3_600_000
    network.passes = ({ type, from }) => type !== 'request-pre-vote' || from === 'a1'
    const members = await startAll()
    expect(members[0]?.status.isLeader).toBe(true)
    expect(members.map(observe)).toEqual(ids.map(() => ({ ttl: 1380, error: 0 })))
    await stop(members)
  })

  it('one clock of two that run expires no key, and does not suffice for a reset', async () => {
    const { aheadMs, network, observe, pass, startAll, stop, until } = await stoppedCluster()
    aheadMs.set('a1', offMs)
    network.passes = ({ type, from }) => type !== 'request-pre-vote' || from === 'a1'
    const members = await startAll(['a1', 'b2'])
    await pass(2000)
    expect(members.map(observe)).toEqual(members.map(() => ({ ttl: 1440, error: 0 })))
    await expect(resetClock(await until(() => members[0]))).rejects.toMatchObject({ code: 'kv-server/clocks-disagree' })
    await stop(members)
  })

  it('a reset corrects the cluster time and keeps the TTLs, also after a restart from a snapshot', async () => {
    const { aheadMs, clock, observe, pass, settle, startAll, stop, until } = await stoppedCluster(offMs)
    const members = await startAll()
    // The member that is asked keeps its wrong clock.
    for (const id of ['b2', 'c3']) aheadMs.set(id, 0)
    await pass(3000)
    const asked = await until(() => members[0])
    expect(asked.status.problems).toEqual([expect.stringMatching(/^the cluster's time is 525600 min .* reset-clock$/)])
    expect(await settle(resetClock(asked))).toBeCloseTo(-offMs, -4)
    aheadMs.clear()
    await until(() => members.every(({ status }) => status.problems.length === 0))
    expect(members.map(observe)).toEqual(ids.map(() => ({ ttl: 1440, error: 0 })))
    await settle(asked.snapshot())
    await stop(members)
    clock.wallMs += 3_600_000
    const again = await startAll()
    expect(again.map(observe)).toEqual(ids.map(() => ({ ttl: 1380, error: 0 })))
    await stop(again)
  })
})

/** The pauses between the heartbeats of an idle leader: docs/decisions/048-idle-members.md. */
import type { Message } from '@cluster/raft'
import { expect, it } from 'vitest'
import { Cluster } from './cluster.ts'
import { answersOf, command, founder } from './machine.ts'

const pausing = { idleHeartbeatTicks: 5 }

/** A cluster whose leader a has just announced a pause. `beats` ticks it, and marks each tick with a heartbeat by `x`. */
function idleCluster() {
  const cluster = new Cluster('abc', pausing)
  const { raft } = cluster.elect('a')
  const beats = (ticks: number, rewrite = (message: Message): Message | undefined => message): string =>
    Array.from({ length: ticks }, () => {
      raft.tick()
      cluster.work()
      const hasBeaten = cluster.inFlight.some(({ type }) => type === 'heartbeat')
      while (cluster.inFlight.length > 0) {
        for (const message of cluster.inFlight.splice(0).flatMap((one) => rewrite(one) ?? [])) cluster.deliver(message)
        cluster.work()
      }
      return hasBeaten ? 'x' : '.'
    }).join('')
  expect(beats(2)).toBe('xx')
  return { cluster, raft, beats }
}

it('an idle leader beats every fifth tick, and at its usual rate after a proposal', () => {
  const { cluster, raft, beats } = idleCluster()
  expect([raft.ticksUntilDue, beats(11)]).toEqual([5, '....x....x.'])
  raft.propose(command(1))
  cluster.settle()
  expect([raft.ticksUntilDue, beats(7)]).toEqual([1, 'xx....x'])
})

it.each([
  [2, 2, '..x..'],
  [3, 4, '....x'],
])(
  'a read after %d ticks announces a pause of %d: only a late one replaces the next heartbeat',
  (ticks, pauseTicks, next) => {
    const { cluster, raft, beats } = idleCluster()
    beats(ticks)
    raft.readIndex()
    cluster.work()
    expect(cluster.inFlight[0]).toMatchObject({ type: 'heartbeat', pauseTicks })
    cluster.settle()
    expect(beats(5)).toBe(next)
  },
)

it.each([
  ['does not answer', () => undefined],
  [
    'allows no pauses',
    (message: Message): Message => JSON.parse(JSON.stringify({ ...message, allowsPause: undefined })),
  ],
])('a leader does not pause while a follower %s', (_, rewrite) => {
  const { beats } = idleCluster()
  expect(beats(14, (message) => (message.from === 'c' ? rewrite(message) : message))).toBe('....x....xxxxx')
})

it.each([0, 5, 10])(
  'a leader that is cut off after %d idle ticks waits a whole election timeout for an answer',
  (ticks) => {
    const { cluster, raft, beats } = idleCluster()
    beats(ticks)
    cluster.isolate('a')
    beats(5 + 9)
    expect(raft.role.kind).toBe('leader')
    beats(1)
    expect(raft.role.kind).toBe('follower')
  },
)

/** For each of the ten possible draws: the ticks from a heartbeat until the follower campaigns. */
const ticksUntilCampaign = (pause: { readonly pauseTicks?: number }): readonly number[] =>
  Array.from({ length: 10 }, (_, draw) => {
    const follower = founder('a', { ...pausing, random: { next: () => draw / 10 } })
    answersOf(follower, { type: 'heartbeat', from: 'b', to: 'a', term: 2, commit: 1, round: 1, ...pause })
    let ticks = 0
    for (; follower.raft.role.kind === 'follower'; ticks += 1) follower.raft.tick()
    return ticks
  })

it('pauses leave a late heartbeat as much time, and do not delay the election after a failure', () => {
  const describe = (pause: { readonly pauseTicks?: number }) => {
    const [timeouts, interval] = [ticksUntilCampaign(pause), 1 + (pause.pauseTicks ?? 0)]
    const firstOfTwo = timeouts.flatMap((one) => timeouts.map((other) => Math.min(one, other)))
    // On average, a leader fails in the middle of an interval.
    const mean = firstOfTwo.reduce((sum, ticks) => sum + ticks) / firstOfTwo.length - interval / 2
    return { tolerance: Math.min(...timeouts) - interval, mean, longest: Math.max(...timeouts) }
  }
  const [usual, idle] = [describe({}), describe({ pauseTicks: 4 })]
  expect(idle.tolerance).toBe(usual.tolerance)
  expect(idle.mean).toBeLessThanOrEqual(usual.mean)
  expect(idle.longest).toBeLessThanOrEqual(usual.longest)
})

it('a follower has no tick due until a heartbeat is overdue, or a forwarded read times out', () => {
  const { cluster, beats } = idleCluster()
  const { raft } = cluster.machine('b')
  expect(raft.ticksUntilDue).toBe(7)
  raft.readIndex()
  cluster.work()
  cluster.inFlight = []
  cluster.tick('b', 8)
  expect(raft.ticksUntilDue).toBe(1)
  beats(5)
  expect(raft.ticksUntilDue).toBe(3)
})

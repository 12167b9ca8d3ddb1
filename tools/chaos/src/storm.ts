/** One leader after the other is killed, paused or cut off, while one disk is slow. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Cluster } from './cluster.ts'
import { lateWriteLimitsMs, longestWriteOutageMs } from './history.ts'
import { type Member, memberElectionTimeoutMs } from './member.ts'
import type { ChaosContext } from './run.ts'

type Blow = {
  readonly name: string
  readonly begin: (leader: Member, others: readonly Member[], cluster: Cluster) => unknown
  readonly end: (leader: Member, cluster: Cluster) => unknown
  /** Extends the fault beyond `lateWriteLimitsMs`, so that a failed write that is applied after it counts as late. */
  readonly extraMs?: number
}

const mend: Blow['end'] = (_, cluster) => cluster.mend()

const paused: Omit<Blow, 'name'> = {
  begin: ({ program }) => program.signal('SIGSTOP'),
  end: ({ program }) => program.signal('SIGCONT'),
}
/** The clients still reach the member, through its unix socket. */
const cutOff: Omit<Blow, 'name'> = { begin: (leader, others, { cut }) => cut([leader], others), end: mend }
const longMs = lateWriteLimitsMs.hangUp + 3000

const blows: readonly Blow[] = [
  { name: 'is killed', begin: (leader) => leader.kill(), end: (leader) => leader.start() },
  { name: 'is paused', ...paused },
  { name: 'is cut off', ...cutOff },
  { name: 'cannot send', begin: (leader, others, { cutOneWay }) => cutOneWay([leader], others), end: mend },
  { name: 'cannot receive', begin: (leader, others, { cutOneWay }) => cutOneWay(others, [leader]), end: mend },
  {
    name: 'has a disk that hangs',
    begin: (leader) => leader.setFaults({ flushMs: 1e9 }),
    end: (leader) => leader.setFaults({}),
  },
  { name: 'is cut off for long', ...cutOff, extraMs: longMs },
  { name: 'is paused for long', ...paused, extraMs: longMs },
]

const slowFlushMs = 30

/**
 * Injects each fault in turn, at least once, until the time is over.
 *
 * @returns for each fault, the longest time without an acknowledged write until the cluster recovered; ascending
 */
export async function runLeaderFaults(
  { cluster, clients, random, say }: ChaosContext,
  minutes: number,
): Promise<Float64Array> {
  const endMs = performance.now() + minutes * 60_000
  const pausesMs: number[] = []
  do {
    for (const { name, begin, end, extraMs = 0 } of blows) {
      const slow = cluster.members[Math.floor(random.next() * cluster.members.length)]
      slow?.setFaults({ flushMs: slowFlushMs })
      await delay(random.next() * memberElectionTimeoutMs)
      const [leader, ...others] = await cluster.whole()
      const fromMs = performance.now()
      await begin(leader, others, cluster)
      for (const other of others) await other.takesWrites()
      await delay(extraMs + (0.5 + random.next()) * memberElectionTimeoutMs)
      await end(leader, cluster)
      await cluster.whole()
      slow?.setFaults({})
      const pauseMs = longestWriteOutageMs(clients.history, fromMs, performance.now())
      pausesMs.push(pauseMs)
      say(`leader ${leader.name} ${name}, ${slow?.name} has a slow disk: no write for ${Math.round(pauseMs)} ms`)
    }
  } while (performance.now() < endMs)
  return Float64Array.from(pausesMs).sort()
}

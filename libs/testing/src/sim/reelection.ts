/** Steers a run towards a truncated tail and a second term of the same leader, which random faults rarely produce. */
import type { Raft } from '@cluster/raft'
import type { SimulationEnvironment } from './world.ts'

export type ReelectionOptions = {
  readonly world: SimulationEnvironment
  /** The names of all machines in the network. */
  readonly machines: readonly string[]
  /** The machine of the current leader. */
  readonly leader: string
  readonly memberId: string
  /** Proposes a command at that machine. */
  readonly write: () => void
  /** Passes an input to every member that considers itself the leader. */
  readonly tellLeaders: (input: (raft: Raft) => void) => void
}

/**
 * Isolates the leader, with one follower if that is still a minority, while it appends entries that cannot commit. The
 * majority elects another leader, which overwrites them and is then asked to transfer the leadership back.
 */
export function provokeReelection({ world, machines, leader, memberId, write, tellLeaders }: ReelectionOptions): void {
  const { timeline, random } = world
  const group = machines.length >= 5 ? [...new Set([leader, world.pick(machines)])] : [leader]
  const durationMs = 1_800 + 1_200 * random.next()
  world.isolate(group, machines, durationMs)
  for (let left = world.pick([2, 5, 30]); left > 0; left -= 1) write()
  for (const afterMs of [150, 400, 800]) {
    timeline.after(durationMs + afterMs * (1 + random.next()), () => {
      if (world.hasFaults) tellLeaders((raft) => raft.transferLeadership(memberId))
    })
  }
}

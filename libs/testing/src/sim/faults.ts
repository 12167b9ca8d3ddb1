/** The fault rates of one run. Each seed draws its own mix, so that rare faults coincide in some runs. */
import type { Random } from '@cluster/prelude'
import type { RaftSettings } from '@cluster/raft'

export type FaultRates = {
  /** The initial number of members. */
  readonly founders: number
  /** Message fault rates, as fractions of all messages. */
  readonly lost: number
  readonly repeated: number
  /** The fraction of messages that are delivered again when their recipient is next elected or restarted. */
  readonly replayed: number
  /** Most messages take about this long; some ten and a hundred times as long. */
  readonly delayMs: number
  /** Typical duration of a flush. Occasionally a disk stalls for seconds. */
  readonly flushMs: number
  readonly hangs: number
  /** Time that the state machine takes to apply committed entries. */
  readonly applyMs: number
  /** The fields below are mean times between two events of the kind. */
  readonly crashEveryMs: number
  /** The fraction of processes that lose power in the middle of a write. */
  readonly tornWrites: number
  /** The fraction of leaders that crash or are partitioned right after their election or a membership change. */
  readonly leadersFail: number
  /** The leader is isolated with a minority, loses its uncommitted tail, and is made leader again. */
  readonly reelectEveryMs: number
  readonly pauseEveryMs: number
  readonly cutEveryMs: number
  readonly changeEveryMs: number
  readonly transferEveryMs: number
  /** The maximum clock drift, in either direction. */
  readonly skew: number
  /** The number of entries between snapshots, and the number that stay in the log after one. */
  readonly snapshotEvery: number
  readonly entriesKept: number
  readonly settings: Partial<RaftSettings>
}

/** Several bugs need five voters: two of them can then hold a tail that the other three overwrite. */
const founderCounts = [1, 2, 3, 3, 3, 3, 4, 5, 5, 5]

const never = Number.POSITIVE_INFINITY

export function drawRandomFaultRates(random: Random): FaultRates {
  const chance = (part: number): boolean => random.next() < part
  const between = (least: number, most: number): number => least + random.next() * (most - least)
  return {
    founders: founderCounts[Math.floor(between(0, founderCounts.length))] ?? 3,
    lost: chance(0.5) ? between(0, 0.3) : 0,
    repeated: chance(0.5) ? between(0, 0.5) : 0,
    replayed: chance(0.5) ? 0.2 : 0,
    delayMs: chance(0.5) ? between(0.2, 2) : between(2, 40),
    flushMs: chance(0.7) ? between(0.1, 5) : between(5, 60),
    hangs: chance(0.3) ? 0.01 : 0,
    applyMs: chance(0.3) ? between(1, 300) : 0,
    crashEveryMs: chance(0.7) ? between(500, 5_000) : never,
    tornWrites: chance(0.5) ? 0.7 : 0,
    leadersFail: chance(0.4) ? between(0.5, 0.95) : 0,
    reelectEveryMs: chance(0.4) ? between(3_000, 6_000) : never,
    pauseEveryMs: chance(0.4) ? between(1_000, 5_000) : never,
    cutEveryMs: chance(0.6) ? between(500, 4_000) : never,
    changeEveryMs: chance(0.5) ? between(300, 3_000) : never,
    transferEveryMs: chance(0.4) ? between(500, 4_000) : never,
    skew: chance(0.3) ? 0.3 : 0.02,
    snapshotEvery: chance(0.5) ? Math.floor(between(5, 40)) : 400,
    entriesKept: chance(0.5) ? 0 : 10,
    settings: {
      preVote: chance(0.7),
      checkQuorum: chance(0.7),
      stepDownOnRemoval: chance(0.8),
      // With one entry per message, followers stay partly caught up for long, which exposes the most bugs.
      ...(chance(0.35) ? { inflightAppendsMax: 1, appendBytesMax: 0 } : {}),
      ...(chance(0.2) ? { uncommittedBytesMax: 40 } : {}),
    },
  }
}

/** No faults and no membership changes. */
export const disableFaults = (faults: FaultRates): FaultRates => ({
  ...faults,
  lost: 0,
  repeated: 0,
  replayed: 0,
  delayMs: 1,
  flushMs: 1,
  hangs: 0,
  applyMs: 0,
  crashEveryMs: never,
  tornWrites: 0,
  leadersFail: 0,
  reelectEveryMs: never,
  pauseEveryMs: never,
  cutEveryMs: never,
  changeEveryMs: never,
  transferEveryMs: never,
})

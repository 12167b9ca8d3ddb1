/** Raft's timeouts. Use the same values on all members. */
export type ElectionTiming = {
  /** The interval between the leader's heartbeats, and the length of a tick. Default 100. */
  readonly heartbeatMs: number
  /** How long a follower waits for a heartbeat before it campaigns. Default 1000; at least five heartbeats. */
  readonly electionMs: number
  /**
   * The interval between heartbeats while nothing is written and all members answer; at most half of `electionMs`.
   * Elections begin as soon, and as rarely, as without it. If absent, it is `heartbeatMs`; without any timing, 500.
   */
  readonly idleHeartbeatMs?: number | undefined
}

export const defaultTiming: ElectionTiming = { heartbeatMs: 100, electionMs: 1000, idleHeartbeatMs: 500 }

/** The same timeouts in Raft's ticks. */
export const timingInTicks = ({ heartbeatMs, electionMs, idleHeartbeatMs = heartbeatMs }: ElectionTiming) => ({
  electionTicks: Math.ceil(electionMs / heartbeatMs),
  idleHeartbeatTicks: Math.floor(idleHeartbeatMs / heartbeatMs),
})

/** How long a write waits for its commit, by etcd's formula. */
export const proposalTimeoutMsFor = (electionMs = defaultTiming.electionMs): number => 5000 + 2 * electionMs

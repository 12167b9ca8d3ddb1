/** Raft's timeouts. Use the same values on all members. */
export type ElectionTiming = {
  /** The interval between the leader's heartbeats, and the length of a tick. Default 100. */
  readonly heartbeatMs: number
  /** How long a follower waits for a heartbeat before it campaigns. Default 1000; at least five heartbeats. */
  readonly electionMs: number
}

export const defaultTiming: ElectionTiming = { heartbeatMs: 100, electionMs: 1000 }

/** How long a write waits for its commit, by etcd's formula. */
export const proposalTimeoutMsFor = (electionMs = defaultTiming.electionMs): number => 5000 + 2 * electionMs

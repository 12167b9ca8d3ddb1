/**
 * Decides whether to shut down when peers reject this member as removed, or as having lost its log. A removed member
 * often cannot learn of its removal from its log, because the leader stops replicating to it. But a learner, or a
 * member started with `--force-new-cluster`, must not be able to shut down a healthy majority.
 */
import type { MemberId } from '@cluster/raft'
import type { ProblemsByTopic } from '../problems.ts'

export type VotersAndLeaderStatus = {
  /** Empty for a member that is joining and has no configuration yet. */
  readonly voters: readonly MemberId[]
  /** False if this member has had no leader since its start, or none for several election timeouts. */
  readonly isInWorkingCluster: boolean
}

export class PeerRejectionTracker {
  readonly #claimants = new Set<MemberId>()

  /**
   * Records that peer `from` rejects this member, as it does at each connection attempt. Returns true if this member
   * should shut down.
   */
  add(from: MemberId, { voters, isInWorkingCluster }: VotersAndLeaderStatus): boolean {
    if (voters.length === 0) return true
    if (!voters.includes(from)) return false
    this.#claimants.add(from)
    const remaining = voters.filter((voter) => !this.#claimants.has(voter))
    return !isInWorkingCluster || 2 * remaining.length <= voters.length
  }
}

/** The warning of a leaderless member that a peer rejects as removed, if its log does not list that peer as a voter. */
export const unconfirmedRemovalWarning = (from: MemberId): ProblemsByTopic => ({
  removed: `this member may have been removed: member ${from} says so, but is no voter in this member's log; look at the member list there, and stop this member if it is missing`,
})

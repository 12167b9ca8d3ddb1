/**
 * Decides when to believe other members that refuse this one as removed, or as having lost its log. A removed member often cannot learn it from its
 * log, because the leader stops replicating to it. But a learner, or a member that was started with a forced new cluster,
 * must not be able to shut down a healthy majority.
 */
import type { MemberId } from '@cluster/raft'
import type { ProblemsByTopic } from '../problems.ts'

export type ClusterSituation = {
  /** Empty for a member that is joining and has no configuration yet. */
  readonly voters: readonly MemberId[]
  /** False if this member has had no leader since its start, or none for several election timeouts. */
  readonly isInWorkingCluster: boolean
}

export class ExclusionClaims {
  readonly #claimants = new Set<MemberId>()

  /** Records a claim. Returns true if this member should shut down. Peers repeat their claim at each connection attempt. */
  add(from: MemberId, { voters, isInWorkingCluster }: ClusterSituation): boolean {
    if (voters.length === 0) return true
    if (!voters.includes(from)) return false
    this.#claimants.add(from)
    const remaining = voters.filter((voter) => !this.#claimants.has(voter))
    return !isInWorkingCluster || 2 * remaining.length <= voters.length
  }
}

/** The problem of a member without a leader whose removal is claimed by a learner, which may have been promoted since. */
export const unverifiedRemoval = (from: MemberId): ProblemsByTopic => ({
  removed: `this member may have been removed: member ${from} says so, but is no voter in this member's log; look at the member list there, and stop this member if it is missing`,
})

/**
 * Decides whether to shut down when peers reject this member as removed, or as having lost its log. A removed member
 * often cannot learn of its removal from its log, because the leader stops replicating to it. But a learner, or a
 * member started with `--force-new-cluster`, must not be able to shut down a healthy majority.
 */
import type { MemberId } from '@cluster/raft'
import type { ProblemsByTopic } from '../problems.ts'

export class PeerRejectionTracker {
  readonly #claimants = new Set<MemberId>()

  /**
   * Records that peer `from` rejects this member, as it does at each connection attempt. Returns true if the voters that
   * have not rejected it are no majority, or if it is joining and has no `voters` yet.
   */
  add(from: MemberId, voters: readonly MemberId[]): boolean {
    if (voters.length === 0) return true
    if (!voters.includes(from)) return false
    this.#claimants.add(from)
    const remaining = voters.filter((voter) => !this.#claimants.has(voter))
    return 2 * remaining.length <= voters.length
  }
}

/** The warning of a leaderless member that too few voters reject as removed for it to shut down. */
export const unconfirmedRemovalWarning = (from: MemberId): ProblemsByTopic => ({
  removed: `this member may have been removed: member ${from} says so, but too few voters confirm it; look at the member list there, and stop this member if it is missing`,
})

/** The warning of a member of a working cluster that one of its voters rejects as removed: that voter was forced. */
export const forkWarning = (from: MemberId): ProblemsByTopic => ({
  forked: `the cluster has split: member ${from} runs as a cluster of its own; compare their keys, and stop the side that has the wrong data`,
})

/**
 * Ticks Raft, and avoids a second election timeout in three cases. None affects safety, because Raft lets a member
 * campaign at any time.
 *
 * - A leader that steps down (its disk hangs, or it has lost its quorum) sends `timeout-now` to a follower, whose
 *   election timer its heartbeats have just reset.
 * - A pre-candidate that was refused because of the leader lease campaigns once more.
 * - After a split vote, the candidate with the better log campaigns once more.
 */
import type { MemberId, Message, Raft } from '@cluster/raft'

const ticksPerTry = 2

/** The best voter to transfer leadership to. Undefined if there is none, or if this member does not lead. */
export function pickTransferee({ status: { configuration, peers } }: Raft): MemberId | undefined {
  return peers
    .filter(({ member }) => configuration.voters.includes(member))
    .sort((left, right) => Number(right.isActive) - Number(left.isActive) || right.match - left.match)[0]?.member
}

export class ElectionRetryTicker {
  /**
   * Ticks spent as a pre-candidate, and in a split vote, since the last leader was known. Each counter triggers only
   * one early retry, because on slow disks repeated retries would interrupt votes that are still being written.
   */
  #ticksAsking = 0
  #ticksSplit = 0
  #splitTerm = 0

  /** Ticks Raft. If that makes this leader step down, returns the `timeout-now` message for its successor. */
  tick(raft: Raft): Message | undefined {
    const successor = pickTransferee(raft)
    raft.tick()
    const { kind, leader, term } = raft.role
    if (leader !== undefined) {
      this.#ticksAsking = 0
      this.#ticksSplit = 0
    } else if (successor !== undefined) {
      return { type: 'timeout-now', from: raft.id, to: successor, term }
    } else if (kind === 'pre-candidate') {
      if (this.#ticksAsking++ === ticksPerTry) raft.campaign()
    } else if (kind === 'candidate' && term === this.#splitTerm) {
      if (this.#ticksSplit++ === ticksPerTry) raft.campaign()
    }
    return undefined
  }

  /** Notes another member's vote request, to detect a split vote that this member should win. */
  noteRival(raft: Raft, rival: Extract<Message, { type: 'request-vote' }>): void {
    const { lastIndex } = raft.status
    const lead = (raft.termAt(lastIndex) ?? 0) - rival.lastTerm || lastIndex - rival.lastIndex
    if (lead > 0 || (lead === 0 && raft.id < rival.from)) this.#splitTerm = rival.term
  }
}

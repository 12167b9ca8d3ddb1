/**
 * Ticks the core, and saves it a second election timeout in three cases. None of this bears on safety: Raft lets a member
 * stand for election at any time.
 *
 * - A leader that steps down (its disk hangs, or it hears nobody) tells a follower. Its heartbeats have kept them waiting.
 * - A member that asked for pre-votes while the others still protected the leader asks once more.
 * - Of two candidates in one term, the one with the better log stands once more.
 */
import type { MemberId, Message, Raft } from '@cluster/raft'

const ticksPerTry = 2

/** The voter that should lead next; undefined: there is no other, or this member does not lead. */
export function pickTransferee({ status: { configuration, peers } }: Raft): MemberId | undefined {
  return peers
    .filter(({ member }) => configuration.voters.includes(member))
    .sort((left, right) => Number(right.isActive) - Number(left.isActive) || right.match - left.match)[0]?.member
}

export class QuickElections {
  /** Since there was a leader. Each is tried once: on slow disks, votes need their time. */
  #ticksAsking = 0
  #ticksSplit = 0
  #splitTerm = 0

  /** Returns a message to be sent. */
  tick(raft: Raft): Message | undefined {
    const heir = pickTransferee(raft)
    raft.tick()
    const { kind, leader, term } = raft.role
    if (leader !== undefined) {
      this.#ticksAsking = 0
      this.#ticksSplit = 0
    } else if (heir !== undefined) {
      return { type: 'timeout-now', from: raft.id, to: heir, term }
    } else if (kind === 'pre-candidate') {
      if (this.#ticksAsking++ === ticksPerTry) raft.campaign()
    } else if (kind === 'candidate' && term === this.#splitTerm) {
      if (this.#ticksSplit++ === ticksPerTry) raft.campaign()
    }
    return undefined
  }

  /** Another member stands for election. */
  noteRival(raft: Raft, rival: Extract<Message, { type: 'request-vote' }>): void {
    const { lastIndex } = raft.status
    const lead = (raft.termAt(lastIndex) ?? 0) - rival.lastTerm || lastIndex - rival.lastIndex
    if (lead > 0 || (lead === 0 && raft.id < rival.from)) this.#splitTerm = rival.term
  }
}

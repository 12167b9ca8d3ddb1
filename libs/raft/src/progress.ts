/**
 * The leader's view of one follower's log, and the state of replication to it.
 *
 * `probe`: the match point is unknown, so one append is sent at a time. `replicate`: entries are pipelined, up to the
 * inflight window. `snapshot`: the needed entries are compacted, and nothing else is sent until the snapshot transfer
 * ends.
 *
 * @see docs/rules/raft.md §3.1, §3.2
 */
import type { Entry, MemberId } from './entry.ts'
import { InflightWindow } from './inflight-window.ts'
import type { RaftSettings } from './settings.ts'

export class Progress {
  readonly member: MemberId
  readonly window: InflightWindow
  /** The highest index known to be replicated and durable on the follower. Always below `next`. */
  match = 0
  /** The next entry to send. */
  next = 1
  state: 'probe' | 'replicate' | 'snapshot' = 'probe'
  /** No further append is sent until the follower responds. */
  isPaused = false
  /** Forces the next append even if it has no entries, to find out where the follower's log matches. */
  isDue = false
  /** The highest commit index sent to the follower. */
  commitSent = 0
  /** The index of the snapshot that is being sent to the follower. */
  snapshotIndex = 0
  /** Whether the follower has responded since the last CheckQuorum. */
  isActive = false
  /** The latest heartbeat round that the follower has answered. */
  round = 0
  /** Whether the follower's latest reply has allowed pauses between heartbeats. */
  allowsPause = false
  vote: boolean | undefined

  constructor(member: MemberId, { inflightAppendsMax, inflightBytesMax }: RaftSettings) {
    this.member = member
    this.window = new InflightWindow(inflightAppendsMax, inflightBytesMax)
  }

  /** Resets the progress for a new leader, which starts probing at the end of its own log. */
  reset(next: number): void {
    this.match = 0
    this.commitSent = 0
    this.isActive = false
    this.round = 0
    this.allowsPause = false
    this.probeFrom(next)
  }

  /** Enters the probe state, starting at index `next`. */
  probeFrom(next: number): void {
    this.state = 'probe'
    this.next = next
    this.isPaused = false
    this.isDue = true
    this.window.clear()
  }

  /**
   * Handles the follower's acknowledgement of all entries up to `index`.
   *
   * @param firstIndex the first index of the leader's log; a follower that has reached it needs no snapshot
   * @returns whether `match` advanced
   */
  acceptedTo(index: number, firstIndex: number): boolean {
    const hasAdvanced = index > this.match
    if (hasAdvanced) this.match = index
    this.next = Math.max(this.next, this.match + 1)
    if (this.state === 'snapshot' && this.match < this.snapshotIndex && this.match + 1 < firstIndex) return hasAdvanced
    this.isPaused = false
    if (this.state === 'replicate') {
      this.window.freeTo(index)
    } else {
      this.state = 'replicate'
      this.next = this.match + 1
      this.window.clear()
    }
    return hasAdvanced
  }

  /** Records that an append with these entries was sent. */
  noteSent(entries: readonly Entry[], commit: number): void {
    const last = this.next - 1 + entries.length
    this.isDue = false
    this.commitSent = Math.min(commit, last)
    if (this.state === 'probe') {
      this.isPaused = true
    } else if (entries.length > 0) {
      this.next = last + 1
      let bytes = 0
      for (const { data } of entries) bytes += data.length
      this.window.add(last, bytes)
    }
  }

  /** Enters the snapshot state, which pauses appends until the transfer succeeds or fails. */
  awaitSnapshot(index: number): void {
    this.state = 'snapshot'
    this.snapshotIndex = index
    this.isDue = false
  }

  /**
   * Handles a rejected append: the follower has no matching entry at `previousIndex`, but may match at `hint`. Stale
   * rejections are ignored (docs/rules/raft.md §3.7).
   */
  rejectedAt(previousIndex: number, hint: number): void {
    const isStale = this.state === 'probe' ? previousIndex !== this.next - 1 : previousIndex <= this.match
    if (isStale || this.state === 'snapshot') return
    this.probeFrom(Math.max(Math.min(previousIndex, hint + 1), this.match + 1))
  }
}

/**
 * Raft tells each follower of a new commit index at once, with an append that has no entries. That doubles the messages of
 * a write, and wakes the follower's apply thread for each one. So during a stream of writes the leader advances a
 * follower's commit index only once per `batchMs`, unless the follower has clients that wait for commits.
 *
 * This is safe, because an outdated commit index is still valid, and Raft tolerates delayed or lost messages.
 */
import type { MemberId, Message } from '@cluster/raft'

type Append = Extract<Message, { type: 'append-entries' }>

/** The longest delay of a commit index. */
const batchMs = 10
/** Commit index updates are batched only after this many appends with entries, without a pause of `batchMs`. */
const streamLengthMin = 8
/** A follower counts as having clients for this long after it has forwarded a proposal or a read. */
const clientTimeoutMs = 1000

type Follower = {
  streamLength: number
  lastAppendMs: number
  hasClientsUntilMs: number
  /** The commit index that was last sent to the follower, and the earliest time for the next update while batching. */
  commit: number
  dueMs: number
  /** An empty append with the latest commit index, to be sent at `dueMs`. */
  held: Append | undefined
}

export class CommitIndexBatcher {
  readonly #send: (message: Message) => void
  readonly #monotonicMs: () => number
  readonly #followers = new Map<MemberId, Follower>()

  constructor(send: (message: Message) => void, monotonicMs: () => number) {
    this.#send = send
    this.#monotonicMs = monotonicMs
  }

  /** The time until `sendDue` has work; infinite while no message is held. */
  get msUntilDue(): number {
    let dueMs = Number.POSITIVE_INFINITY
    for (const follower of this.#followers.values())
      if (follower.held !== undefined) dueMs = Math.min(dueMs, follower.dueMs)
    return Number.isFinite(dueMs) ? Math.max(0, dueMs - this.#monotonicMs()) : dueMs
  }

  /** Sends the entries of an append at once, and its commit index at once or within `batchMs`. */
  sendAppend(append: Append): void {
    const follower = this.#follower(append.to)
    const nowMs = this.#monotonicMs()
    const last = append.entries.at(-1)
    if (nowMs - follower.lastAppendMs >= batchMs) follower.streamLength = 0
    if (last !== undefined) follower.streamLength += 1
    follower.lastAppendMs = nowMs
    const isBatching = follower.streamLength > streamLengthMin && nowMs >= follower.hasClientsUntilMs
    if (!isBatching || nowMs >= follower.dueMs || append.commit <= follower.commit) this.#sendWhole(follower, append)
    else if (last === undefined) follower.held = append
    else {
      this.#send({ ...append, commit: follower.commit })
      follower.held = { ...append, previousIndex: last.index, previousTerm: last.term, entries: [] }
    }
  }

  /** Suspends batching for a follower that has forwarded a proposal or a read, since its clients wait for commits. */
  noteClient(member: MemberId): void {
    const follower = this.#followers.get(member)
    if (follower === undefined) return
    follower.hasClientsUntilMs = this.#monotonicMs() + clientTimeoutMs
    if (follower.held !== undefined) this.#sendWhole(follower, follower.held)
  }

  sendDue(): void {
    for (const follower of this.#followers.values())
      if (follower.held !== undefined && this.#monotonicMs() >= follower.dueMs) this.#sendWhole(follower, follower.held)
  }

  #sendWhole(follower: Follower, append: Append): void {
    if (append.commit > follower.commit) follower.dueMs = this.#monotonicMs() + batchMs
    follower.commit = append.commit
    follower.held = undefined
    this.#send(append)
  }

  #follower(member: MemberId): Follower {
    const known = this.#followers.get(member)
    if (known !== undefined) return known
    const follower = { streamLength: 0, lastAppendMs: 0, hasClientsUntilMs: 0, commit: 0, dueMs: 0, held: undefined }
    this.#followers.set(member, follower)
    return follower
  }
}

/** The persistent state of a member: log entries and the hard state. */

/** A member's name in the cluster: any text, never used again for another member. */
export type MemberId = string

/** One entry of the log. Storage must preserve all four fields. */
export type Entry = {
  readonly index: number
  readonly term: number
  /**
   * `command`: a proposal for the state machine. `configuration`: a membership change, which takes effect when it is
   * applied. `empty`: the no-op entry with which a leader begins its term.
   */
  readonly kind: 'command' | 'configuration' | 'empty'
  /** Opaque for a command. It must not change once it was proposed. */
  readonly data: Uint8Array
}

/** The term and vote, which must be durable before the member sends messages that depend on them. Dissertation §3.8 */
export type HardState = {
  readonly term: number
  /** The candidate that this member voted for in `term`. */
  readonly votedFor: MemberId | undefined
  /** The commit index. It is only a hint and may be stale after a crash. */
  readonly commit: number
}

export const emptyEntryData = new Uint8Array(0)

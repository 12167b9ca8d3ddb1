/** What a replica is given: the state that it replicates, and a way to write commands as bytes. */

/** Where a command stands in the log. It is the same on all members. */
export type AppliedAt = {
  readonly index: number
  /** The cluster's time when the command was proposed, in ms since 1970. Use it instead of a clock. */
  readonly timeMs: number
}

/** State that changes only through commands. It starts empty; the replica fills it from snapshot and log. */
export interface StateMachine<Command, Outcome> {
  /**
   * Applies a committed command. It must depend on nothing but the state and its arguments. To refuse a command, return an
   * outcome that says so: an exception ends the member, and every other member at the same entry.
   */
  apply(command: Command, at: AppliedAt): Outcome
  /**
   * The state as it is now, in parts. The first part is taken at once. The others are taken while commands are applied, and
   * must not show them. A part may be overwritten when the next one is taken.
   */
  snapshot(): Iterable<Uint8Array>
  /**
   * Replaces the whole state by that of a snapshot. No command is applied meanwhile. Read all parts before you replace
   * anything: a damaged file throws while it is read. A part of more than 16 MiB comes in pieces.
   */
  restore(parts: AsyncIterable<Uint8Array>): Promise<void>
  /** Whether a command is refused while the disk is full. Default: all are. */
  takesRoom?(command: Command): boolean
  /** With it, members compare hashes of their state, and one that the majority contradicts ends. */
  readonly content?: StateContent | undefined
  /** For state that changes when time passes, such as leases. */
  readonly deadlines?: Deadlines<Command> | undefined
}

/** The state as bytes that are the same on all members. */
export type StateContent = {
  /** Raise it when the same state gives other bytes. Only members of one version are compared. */
  readonly version: number
  /** Taken like the parts of `snapshot`. They may be the same. */
  readonly parts: () => Iterable<Uint8Array>
}

/** When a deadline has passed, the leader proposes a command; at most twice a second. */
export type Deadlines<Command> = {
  /** The earliest one, in the cluster's time; undefined: there is none. */
  readonly nextMs: () => number | undefined
  /** The command that ends everything which is due at this time. */
  readonly commandAt: (timeMs: number) => Command
}

/**
 * Writes commands straight into the memory that the threads share. The member that proposed a command applies it as it was
 * given, so it must not be changed, and `decode` must give an equal one.
 */
export type InPlaceCodec<Command> = {
  /** Bytes that a command needs at most. */
  readonly encodedSizeMax: (command: Command) => number
  /** Writes a command; returns where it ends. */
  readonly encode: (command: Command, bytes: Uint8Array, offset: number) => number
  /** The bytes are gone after the command was applied. */
  readonly decode: (bytes: Uint8Array) => Command
  /** What a command holds in memory while it waits. Never throws. */
  readonly heldBytesOf: (command: Command) => number
}

/** The interfaces that an application implements: the replicated state, and the encoding of commands. */

/** A command's log index and timestamp, which are the same on all members. */
export type CommandIndexAndTime = {
  readonly index: number
  /** The cluster's time when the command was proposed, in ms since 1970. Use it instead of a clock. */
  readonly timeMs: number
}

/** State that changes only through commands. It starts empty; the replica fills it from snapshot and log. */
export interface StateMachine<Command, Outcome> {
  /**
   * Applies a committed command. It must be synchronous, and depend on nothing but the state and its arguments. To refuse
   * a command, return an outcome that says so: an exception ends the member, and every other member at the same entry.
   */
  apply(command: Command, at: CommandIndexAndTime): Outcome
  /**
   * Returns the current state in parts. The first part is read at once. Later parts are read while commands are
   * applied, and must not reflect those commands. A part's buffer may be reused for the next part.
   */
  snapshot(): Iterable<Uint8Array>
  /**
   * Replaces the whole state by that of a snapshot. No command is applied meanwhile. Read all parts before you replace
   * anything: a damaged file throws while it is read. A part of more than 16 MiB comes in pieces.
   */
  restore(parts: AsyncIterable<Uint8Array>): Promise<void>
  /** Whether a command needs disk space, and so is refused while the disk is full. Default: true for all commands. */
  takesRoom?(command: Command): boolean
  /** If set, members compare hashes of their state, and a member that differs from the majority shuts down. */
  readonly content?: HashableState | undefined
  /** For state that changes when time passes, such as leases. */
  readonly deadlines?: ExpiryHooks<Command> | undefined
}

/** A deterministic encoding of the state, which members hash and compare to detect divergence. */
export type HashableState = {
  /** Increase it when the encoding changes. Only members with the same version are compared. */
  readonly version: number
  /** The state in chunks, for hashing. They are read like those of `snapshot`, and may be the same chunks. */
  readonly parts: () => Iterable<Uint8Array>
}

/** Hooks for TTL expiry: once a deadline has passed, the leader proposes `commandAt`, at most twice a second. */
export type ExpiryHooks<Command> = {
  /** The earliest deadline in cluster time, if there is one. */
  readonly nextMs: () => number | undefined
  /** The command that expires everything that is due at this time. */
  readonly commandAt: (timeMs: number) => Command
}

/**
 * Encodes commands directly into the memory that the threads share. The proposing member applies the original object,
 * so a command must not be mutated, and `decode` must return an equal one.
 */
export type ZeroCopyCommandCodec<Command> = {
  /** An upper bound for the encoded size of a command. */
  readonly encodedSizeMax: (command: Command) => number
  /** Writes a command, and returns the offset after it. */
  readonly encode: (command: Command, bytes: Uint8Array, offset: number) => number
  /** `bytes` is valid only until the command has been applied. */
  readonly decode: (bytes: Uint8Array) => Command
  /** A command's size in memory, in bytes, which counts toward the limit for pending proposals. Must not throw. */
  readonly heldBytesOf: (command: Command) => number
}

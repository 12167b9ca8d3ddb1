/** The state machine as of one entry, in place of the log up to there. Dissertation §5 */
import { rules } from './arguments.ts'
import { type Configuration, emptyConfiguration } from './configuration.ts'
import { emptyEntryData, type MemberId } from './entry.ts'
import { validate } from './errors.ts'

/** The state of the application as of one log entry. It replaces the entries up to `index`. */
export type Snapshot = {
  /** The index of the last entry that the snapshot includes. */
  readonly index: number
  readonly term: number
  /** The cluster's membership as of that entry. */
  readonly configuration: Configuration
  /** The serialized state, or a name by which the transport finds it. Raft does not interpret it. */
  readonly data: Uint8Array
}

/**
 * The initial snapshot that every founding member stores, each with the same list of voters. A member that joins later
 * starts without one.
 *
 * It occupies index 1, so a joining member cannot replay the log from the start and miss the founding members: it
 * always receives this snapshot or a later one.
 *
 * @param data the state machine before the first command
 * @throws RaftError `raft/invalid-argument`
 */
export function firstSnapshot(voters: readonly MemberId[], data: Uint8Array = emptyEntryData): Snapshot {
  validate.argument('voters', voters, rules.ids)
  validate.argument('data', data, rules.data)
  return { index: 1, term: 1, configuration: { ...emptyConfiguration, voters: [...new Set(voters)].sort() }, data }
}

/** The snapshot of a member that has never been part of a cluster. */
export const noSnapshot: Snapshot = { index: 0, term: 0, configuration: emptyConfiguration, data: emptyEntryData }

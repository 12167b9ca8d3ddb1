/** How a member behaves. Members of one cluster should have the same settings. */
import { RaftError } from './errors.ts'

/** The timing and the limits of a member. Times are in ticks, whose length the caller chooses. */
export type RaftSettings = {
  /** The election timeout in ticks. Each timeout is drawn from [`electionTicks`, 2 × `electionTicks`). */
  readonly electionTicks: number
  /** Ticks between heartbeats; at most a fifth of `electionTicks`. */
  readonly heartbeatTicks: number
  /**
   * Ticks between heartbeats while the leader has nothing to replicate and every follower answers; at most half of
   * `electionTicks`. Default: `heartbeatTicks`. The leader announces each pause, and the followers wait that much longer.
   */
  readonly idleHeartbeatTicks: number
  /** Run a pre-vote before incrementing the term. Dissertation §9.6 */
  readonly preVote: boolean
  /**
   * A leader without an active majority steps down, and followers with a live leader ignore vote requests. Dissertation
   * §6.2
   */
  readonly checkQuorum: boolean
  /** A leader that is no longer a voter steps down. If false, it stays leader until another is elected. */
  readonly stepDownOnRemoval: boolean
  /** The limit on entry data per message and per `Ready.committed`. A single entry is always allowed. */
  readonly appendBytesMax: number
  /** The limit on unacknowledged appends per follower. */
  readonly inflightAppendsMax: number
  /** The limit on unacknowledged bytes per follower. A single message is always allowed. */
  readonly inflightBytesMax: number
  /** The limit on bytes that are proposed but not committed. A single proposal is always allowed. */
  readonly uncommittedBytesMax: number
}

export type PartialRaftSettings = { readonly [Name in keyof RaftSettings]?: RaftSettings[Name] | undefined }

const mebibyte = 1_048_576

/**
 * The settings with their defaults.
 *
 * @throws RaftError raft/invalid-settings
 */
export function applyRaftDefaults({
  electionTicks = 10,
  heartbeatTicks = 1,
  idleHeartbeatTicks = heartbeatTicks,
  preVote = true,
  checkQuorum = true,
  stepDownOnRemoval = true,
  appendBytesMax = mebibyte,
  inflightAppendsMax = 256,
  inflightBytesMax = 16 * mebibyte,
  uncommittedBytesMax = 64 * mebibyte,
}: PartialRaftSettings): RaftSettings {
  const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 1
  if (!isCount(heartbeatTicks) || !isCount(electionTicks) || electionTicks < 5 * heartbeatTicks) {
    throw new RaftError(
      'raft/invalid-settings',
      `an election timeout is at least five heartbeats, not ${electionTicks} ticks with a heartbeat every ${heartbeatTicks}`,
      { hint: 'set electionTicks and heartbeatTicks to whole numbers such as 10 and 1' },
    )
  }
  if (!isCount(idleHeartbeatTicks) || idleHeartbeatTicks < heartbeatTicks || electionTicks < 2 * idleHeartbeatTicks) {
    throw new RaftError(
      'raft/invalid-settings',
      `idleHeartbeatTicks is ${idleHeartbeatTicks}, not a whole number from ${heartbeatTicks} to half of ${electionTicks}`,
      { hint: 'the default is heartbeatTicks' },
    )
  }
  if (!isCount(inflightAppendsMax)) {
    throw new RaftError(
      'raft/invalid-settings',
      `inflightAppendsMax is ${inflightAppendsMax}, not a whole number above 0`,
      {
        hint: 'the default is 256',
      },
    )
  }
  const limits = { appendBytesMax, inflightAppendsMax, inflightBytesMax, uncommittedBytesMax }
  return { electionTicks, heartbeatTicks, idleHeartbeatTicks, preVote, checkQuorum, stepDownOnRemoval, ...limits }
}

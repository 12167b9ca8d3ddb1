/** The stored state of an application. A commit and every change of state is one compare-and-set of this value. */
import type { RevisionCause } from './facts/cause.ts'
import type { InstanceFailure } from './facts/failure.ts'

/** All states of an application. `done`, `rolled-back` and `halted` last until the next commit. */
export const applicationStates = [
  'rolling',
  'paused',
  'rolling-back',
  'done',
  'rolled-back',
  'halted',
  'destroying',
] as const

/** The state of an application's latest update. */
export type ApplicationState = (typeof applicationStates)[number]

/** Whether the leader is changing an application's units, or will go on doing so after a `promote`. */
export const isUpdating = (state: ApplicationState | undefined): boolean =>
  state === 'rolling' || state === 'paused' || state === 'rolling-back' || state === 'destroying'

/** Why an update has failed. */
export type UpdateFailure = {
  readonly unit: string
  readonly machine?: string | undefined
  readonly reason: InstanceFailure
  /** The unit's last log lines, oldest first. */
  readonly log?: readonly string[] | undefined
}

/** One line of an application's history. */
export type RevisionRecord = {
  readonly number: number
  /** SHA-256 of the revision's JSON. */
  readonly sha256: string
  /** Milliseconds since 1970. */
  readonly atMs: number
  readonly user: string
  readonly cause: RevisionCause
  /** Absent while it is under way. `superseded`: a newer revision took over first. */
  readonly outcome?: 'done' | 'rolled-back' | 'halted' | 'superseded' | undefined
  readonly failure?: UpdateFailure | undefined
  /** The groups that had been started by hand before this revision. A rollback leaves them as they are. */
  readonly takenOver?: readonly string[] | undefined
}

/** The stored record of an application: its revisions, the state of its update, and its scale. */
export type Application = {
  readonly state: ApplicationState
  /** Oldest first: the last 20, and the good one. The last is the one that `state` is about. */
  readonly revisions: readonly RevisionRecord[]
  /** Number of the last revision that was done. */
  readonly good?: number | undefined
  /** The counts that `scale` has set, by template. They hold until a revision changes `Replicas=`. */
  readonly scale: Readonly<Record<string, number>>
  /** The last `scale` that added instances: those of `group` with a number over `above`. `atMs`: milliseconds since 1970. */
  readonly scaledUp?: { readonly group: string; readonly above: number; readonly atMs: number } | undefined
  /** `promote` was called for the last revision, or it is a rollback: `Canary=` does not pause it. */
  readonly isPromoted?: true | undefined
  /** `--force`: instances that are unavailable already do not count against the budget. */
  readonly isForced?: true | undefined
  /**
   * The instances that were stopped or failing at the last `apply`, and that the leader has yet to start. A commit leaves it
   * out, and the leader then lists them.
   */
  readonly unitsToStart?: readonly string[] | undefined
  /** Why a rollback has failed, too. */
  readonly rollbackFailure?: UpdateFailure | undefined
}

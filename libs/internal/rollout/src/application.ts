/** The stored state of an application. A commit and every change of state is one compare-and-set of this value. */
import * as v from 'valibot'
import { revisionCauseSchema } from './facts/cause.ts'
import type { Stored } from './facts/fact.ts'
import { instanceFailureSchema } from './facts/failure.ts'
import type { Revision } from './revision.ts'

/** All states of an application. `done` and `rolled-back` last until the next commit. */
const applicationStates = ['rolling', 'paused', 'rolling-back', 'done', 'rolled-back', 'halted', 'destroying'] as const

/** The state of an application's latest update. */
export type ApplicationState = (typeof applicationStates)[number]

/** Whether the leader is changing an application's units, or will go on doing so after a `promote`. */
export const isUpdating = (state: ApplicationState | undefined): boolean =>
  state === 'rolling' || state === 'paused' || state === 'rolling-back' || state === 'destroying'

export const countSchema = v.pipe(v.number(), v.safeInteger(), v.minValue(0))

export const updateFailureSchema = v.object({
  unit: v.string(),
  machine: v.optional(v.string()),
  reason: instanceFailureSchema,
  /** The lines of the failed run that have the error, oldest first. */
  log: v.optional(v.array(v.string())),
  /** The invocation ID of that run, by which the journal of `machine` gives all its output. */
  invocation: v.optional(v.string()),
})

/** Why an update has failed. */
export type UpdateFailure = Stored<typeof updateFailureSchema>

const revisionRecordSchema = v.object({
  number: countSchema,
  /** SHA-256 of the revision's JSON. */
  sha256: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)),
  /** Milliseconds since 1970. */
  atMs: v.number(),
  user: v.string(),
  cause: revisionCauseSchema,
  /** Absent while it is under way. `superseded`: a newer revision took over first. */
  outcome: v.optional(v.picklist(['done', 'rolled-back', 'halted', 'superseded'])),
  /** With the outcome `done`: it has failed on probation, and has not recovered. */
  failure: v.optional(updateFailureSchema),
  /** The groups that had been started by hand before this revision. A rollback leaves them as they are. */
  takenOver: v.optional(v.array(v.string())),
  /** An update has since removed or replaced one of its units with data, or retired one of its secrets. Only `rollback` returns to it. */
  needsManualRollback: v.optional(v.literal(true)),
})

/** One line of an application's history. */
export type RevisionRecord = Stored<typeof revisionRecordSchema>

export const applicationSchema = v.object({
  state: v.picklist(applicationStates),
  /** Oldest first: the last 20, and the good one. The last is the one that `state` is about. */
  revisions: v.array(revisionRecordSchema),
  /** Number of the revision to which a failed update returns: the last that was done, unless its `probation` says otherwise. */
  good: v.optional(countSchema),
  /**
   * The last revision is done, but these groups have yet to prove it. `fallback` is the good revision if they fail, and
   * until then if an operator has stopped them untried. A first revision and a rollback have no `fallback`.
   */
  probation: v.optional(v.object({ groups: v.array(v.string()), fallback: v.optional(countSchema) })),
  /** The crashes of the last revision, at most three. `instance` is a unit, with `/MACHINE` for a global one. */
  crashes: v.optional(v.array(v.object({ instance: v.string(), run: v.string() }))),
  /** The counts that `scale` has set, by template. They hold until a revision changes `Replicas=`. */
  scale: v.record(v.string(), countSchema),
  /** The last `scale` that added instances: those of `group` with a number over `above`. `atMs`: milliseconds since 1970. */
  scaledUp: v.optional(v.object({ group: v.string(), above: countSchema, atMs: v.number() })),
  /** For `CreateHostPath=`: the machines on which a group is placed if one of them fits. Its companions follow it. */
  preferredMachines: v.optional(v.record(v.string(), v.array(v.string()))),
  /** `promote` was called for the last revision, or it is a rollback: `Canary=` does not pause it. */
  isPromoted: v.optional(v.literal(true)),
  /** `--force`: instances that are unavailable already do not count against the budget. */
  isForced: v.optional(v.literal(true)),
  /**
   * The instances that were stopped or failing at the last `apply`, and that the leader has yet to start. A commit leaves it
   * out, and the leader then lists them.
   */
  unitsToStart: v.optional(v.array(v.string())),
  /** Why a rollback has failed, too. */
  rollbackFailure: v.optional(updateFailureSchema),
})

/** The stored record of an application: its revisions, the state of its update, and its scale. */
export type Application = Stored<typeof applicationSchema>

/** The application with a change to the record of its newest revision. */
export const withLastRecord = (application: Application, change: Partial<RevisionRecord>): Application => ({
  ...application,
  revisions: application.revisions.map((record, at, all) =>
    at === all.length - 1 ? { ...record, ...change } : record,
  ),
})

/** Whether the update to the newest revision is done, and that revision is neither good nor failed yet. */
export const isWatched = ({ state, probation, revisions }: Application): boolean =>
  state === 'done' && probation !== undefined && revisions.at(-1)?.failure === undefined

/** The revision to which a failed update returns by itself; `undefined` if such an update halts. */
export const automaticRollbackTarget = ({ revisions, good }: Application): number | undefined =>
  revisions.some(({ number, needsManualRollback }) => number === good && needsManualRollback) ? undefined : good

/** The revisions whose large files the cluster keeps: the wanted one, the good one, and the good one before that. */
export function retainedRevisions({ state, revisions, good = 0, probation }: Application): readonly RevisionRecord[] {
  const newest = state === 'rolled-back' ? undefined : revisions.at(-1)
  const previous = revisions.findLast(({ number, outcome, failure }) => number < good && outcome === 'done' && !failure)
  const numbers = [newest?.number, good, previous?.number, probation?.fallback]
  return revisions.filter(({ number }) => numbers.includes(number))
}

/** An application with the content of its revisions, by number. `application` is absent before the first `apply`. */
export type StoredApplication = {
  readonly name: string
  readonly application: Application | undefined
  readonly revisions: ReadonlyMap<number, Revision>
}

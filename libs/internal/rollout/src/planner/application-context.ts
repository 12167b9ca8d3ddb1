/** What follows from the record of an application: which revisions matter, and what each of its groups is to run. */
import {
  type Application,
  type ApplicationState,
  automaticRollbackTarget,
  type RevisionRecord,
} from '../application.ts'
import { backupJobOf, isBackupUnit } from '../data/backup-set.ts'
import type { StepCause } from '../facts/cause.ts'
import type { Revision } from '../revision.ts'
import { wantedRecord } from '../revision-instances.ts'
import { type Observation, storedUnits, type UnitText } from './observation.ts'
import { type GroupSpec, type ParsedRevision, parseRevision } from './parsed-revision.ts'
import type { Round } from './round.ts'
import { allowsAutoRollback, needsStep, settingsOf } from './unit-text.ts'

/** The content of an application's newest revision and of its good one. */
export type Contents = {
  readonly last: ParsedRevision
  readonly good: ParsedRevision | undefined
  /** The good revision, unless it has units whose data has passed to others, or names secrets that may be deleted. */
  readonly rollbackTarget: ParsedRevision | undefined
}

type StateRow = {
  /** The revision that the groups are brought to. `none`: they keep what they have. */
  readonly goal: 'last' | 'good' | 'none'
  /** The cause of the steps. `drift`: no update is under way. */
  readonly cause: 'update' | 'rollback' | 'drift'
  /** The other states to which the leader may go on. A commit may follow any state. */
  readonly next: readonly (ApplicationState | 'gone')[]
}

/** The state machine of an application. */
export const applicationStates: Readonly<Record<ApplicationState, StateRow>> = {
  rolling: { goal: 'last', cause: 'update', next: ['paused', 'done', 'rolling-back', 'halted'] },
  paused: { goal: 'last', cause: 'update', next: ['done', 'rolling-back', 'halted'] },
  done: { goal: 'last', cause: 'drift', next: [] },
  'rolling-back': { goal: 'good', cause: 'rollback', next: ['rolled-back', 'halted'] },
  'rolled-back': { goal: 'good', cause: 'drift', next: [] },
  halted: { goal: 'none', cause: 'drift', next: ['rolling'] },
  destroying: { goal: 'none', cause: 'drift', next: ['gone'] },
}

/** An application, and what follows from its record. */
export type ApplicationContext = {
  readonly name: string
  readonly application: Application
  readonly contents: Contents
  /** `rolling` or `paused`. */
  readonly isRolling: boolean
  /** `isRolling` or `rolling-back`: an instance's failure changes the state. */
  readonly isUpdating: boolean
  /** The instances go back to earlier texts, automatically or by `rollback`. */
  readonly isRollback: boolean
  /** The cause of its steps. */
  readonly cause: StepCause
  /** The units that the update has yet to start. */
  readonly unitsToStart: ReadonlySet<string>
}

/** One group in the revisions that matter. */
export type GroupSpecs = {
  readonly name: string
  /** What the instances are updated to. Absent while they keep what they have. */
  readonly goal: GroupSpec | undefined
  readonly good: GroupSpec | undefined
  /** The group in the failed revision, while the instances keep what they have. */
  readonly failed?: GroupSpec | undefined
}

/** The records whose content `planApplication` needs: the newest and the good one. */
export const activeRecords = ({ revisions, good, state }: Application): readonly RevisionRecord[] =>
  state === 'destroying' ? [] : revisions.filter(({ number }, at) => number === good || at === revisions.length - 1)

/** The context of an application; `undefined` while the content of a revision that it needs is missing. */
export function readContext(
  name: string,
  application: Application,
  revisionOf: (sha256: string) => Revision | undefined,
): ApplicationContext | undefined {
  const contents = readContents(application, revisionOf)
  if (contents === undefined) return undefined
  const { cause } = applicationStates[application.state]
  const isRolling = cause === 'update'
  return {
    name,
    application,
    contents,
    isRolling,
    isUpdating: cause !== 'drift',
    isRollback: cause === 'rollback' || (isRolling && application.revisions.at(-1)?.cause.kind === 'rollback'),
    cause: { kind: cause, revision: wantedRecord(application)?.number ?? 0 },
    unitsToStart: new Set(application.unitsToStart),
  }
}

function readContents(
  application: Application,
  revisionOf: (sha256: string) => Revision | undefined,
): Contents | undefined {
  const parsed = new Map<number | undefined, ParsedRevision>()
  for (const { number, sha256 } of activeRecords(application)) {
    const revision = revisionOf(sha256)
    if (revision === undefined) return undefined
    parsed.set(number, parseRevision(revision, application.scale))
  }
  const { goal } = applicationStates[application.state]
  const rollbackTarget = parsed.get(automaticRollbackTarget(application))
  // A halted update creates the missing units of the good revision, which is a rollback of those units.
  const good = goal === 'none' ? rollbackTarget : parsed.get(application.good)
  // Without its good revision, a rollback would take every unit for one that has to go.
  if (goal === 'good' && good === undefined) return undefined
  const last = [...parsed.values()].at(-1)
  return last && { last, good, rollbackTarget }
}

/** The groups that the application is to have. Its other groups are removed. */
export function groupSpecs(round: Round, context: ApplicationContext): readonly GroupSpecs[] {
  const { last, good } = context.contents
  const { goal } = applicationStates[context.application.state]
  if (goal === 'last')
    return [...last.groups].map(([name, spec]) => ({ name, goal: spec, good: good?.groups.get(name) }))
  const unchanged = (name: string): GroupSpecs => {
    return { name, goal: undefined, good: good?.groups.get(name), failed: last.groups.get(name) }
  }
  const dropped = droppedGroups(context.contents)
  if (goal === 'none') return [...last.groups.values(), ...dropped].map(({ name }) => unchanged(name))

  const rolledBack = (spec: GroupSpec): GroupSpecs => ({ name: spec.name, goal: spec, good: spec })
  const ofLast = [...last.groups.keys()].flatMap((name) => {
    if (!mayRollBack(context, name)) return unchanged(name)
    const spec = good?.groups.get(name)
    return spec === undefined ? [] : rolledBack(spec)
  })
  return [...ofLast, ...dropped.map((spec) => (isKeptAhead(round, spec) ? unchanged(spec.name) : rolledBack(spec)))]
}

/** The groups of the good revision that the newest one does not have. */
export const droppedGroups = ({ last, good }: Contents): readonly GroupSpec[] =>
  [...(good?.groups.values() ?? [])].filter(({ name }) => !last.groups.has(name))

/** Whether a group with `AutoRollback=no` has a newer text than the good one, from an update that failed earlier. */
const isKeptAhead = ({ cluster }: Round, good: GroupSpec): boolean =>
  unitsWithText(cluster, good.instances).some(
    ({ unit, text }) => !settingsOf(unit).autoRollback && needsStep(unit, text),
  )

/** The stored units among those of `texts`, each with the text that it is to have. */
export const unitsWithText = (cluster: Observation, texts: ReadonlyMap<string, UnitText>) =>
  [...texts].flatMap(([name, text]) => storedUnits(cluster, [name]).map((unit) => ({ unit, text })))

/** A group that ran before the application took it over has no text to go back to, and must not be removed. */
export function mayRollBack(context: ApplicationContext, group: string): boolean {
  const { application, contents } = context
  const { revisions, good = 0 } = application
  const spec = contents.last.groups.get(group)
  if (spec === undefined) return true
  // A backup stays with the unit that it saves. An existing backup service differs only in its secret, which goes back.
  if (isBackupUnit(group) && (group.endsWith('.timer') || !contents.good?.groups.has(group))) {
    const job = group.replace(/timer$/, 'service')
    if ([...contents.last.groups.keys()].some((name) => backupJobOf(name) === job && !mayRollBack(context, name)))
      return false
  }
  const wasTakenOver = revisions.some(({ number, takenOver }) => number > good && takenOver?.includes(group))
  return allowsAutoRollback(spec) && !wasTakenOver
}

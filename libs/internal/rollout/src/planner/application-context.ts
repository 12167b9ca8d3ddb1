/** What follows from the record of an application: which revisions matter, and what each of its groups is to run. */
import {
  type Application,
  type ApplicationState,
  automaticRollbackTarget,
  type RevisionRecord,
} from '../application.ts'
import type { StepCause } from '../facts/cause.ts'
import type { Revision } from '../revision.ts'
import { type GroupSpec, type ParsedRevision, parseRevision } from './parsed-revision.ts'
import type { Round } from './round.ts'
import { allowsAutoRollback, needsStep, settingsOf } from './unit-text.ts'

/** The content of an application's newest revision and of its good one. */
export type Contents = { readonly last: ParsedRevision; readonly good: ParsedRevision | undefined }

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
  const { goal, cause } = applicationStates[application.state]
  const last = application.revisions.at(-1)
  const isRolling = cause === 'update'
  const isRollback = cause === 'rollback' || (isRolling && last?.cause.kind === 'rollback')
  const revision = (goal === 'good' ? application.good : last?.number) ?? 0
  const isUpdating = cause !== 'drift'
  return { name, application, contents, isRolling, isUpdating, isRollback, cause: { kind: cause, revision } }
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
  // A halted update creates the missing units of the good revision, which is a rollback of those units.
  const good = parsed.get(goal === 'none' ? automaticRollbackTarget(application) : application.good)
  // Without its good revision, a rollback would take every unit for one that has to go.
  if (goal === 'good' && good === undefined) return undefined
  const last = [...parsed.values()].at(-1)
  return last && { last, good }
}

/** The groups that the application is to have. Its other groups are removed. */
export function groupSpecs(round: Round, context: ApplicationContext): readonly GroupSpecs[] {
  const { last, good } = context.contents
  const { goal } = applicationStates[context.application.state]
  if (goal === 'last')
    return [...last.groups].map(([name, spec]) => ({ name, goal: spec, good: good?.groups.get(name) }))
  const names = new Set([...last.groups.keys(), ...(good?.groups.keys() ?? [])])
  return [...names].flatMap((name): readonly GroupSpecs[] => {
    const [inLast, inGood] = [last.groups.get(name), good?.groups.get(name)]
    const stays = inLast === undefined ? isKeptAhead(round, inGood) : !mayRollBack(context, name)
    if (goal === 'none' || stays) return [{ name, goal: undefined, good: inGood, failed: inLast }]
    return inGood === undefined ? [] : [{ name, goal: inGood, good: inGood }]
  })
}

/** Whether a group with `AutoRollback=no` has a newer text than the good one, from an update that failed earlier. */
const isKeptAhead = ({ cluster }: Round, good: GroupSpec | undefined): boolean =>
  [...(good?.instances ?? [])].some(([name, text]) => {
    const unit = cluster.unit(name)
    return unit !== undefined && !settingsOf(unit).autoRollback && needsStep(unit, text)
  })

/** A group that ran before the application took it over has no text to go back to, and must not be removed. */
export function mayRollBack({ application, contents }: ApplicationContext, group: string): boolean {
  const { revisions, good = 0 } = application
  const spec = contents.last.groups.get(group)
  if (spec === undefined) return true
  const wasTakenOver = revisions.some(({ number, takenOver }) => number > good && takenOver?.includes(group))
  return allowsAutoRollback(spec) && !wasTakenOver
}

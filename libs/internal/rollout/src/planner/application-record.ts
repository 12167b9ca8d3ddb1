/** The record of an application when its update begins, fails or ends. */
import { type Application, type UpdateFailure, withLastRecord } from '../application.ts'
import { createPredecessorFinder } from '../renames.ts'
import { seedDifferently } from '../seeded-mounts.ts'
import { groupOf } from '../steps.ts'
import { type ApplicationContext, droppedGroups, mayRollBack } from './application-context.ts'
import type { GroupProgress } from './group-progress.ts'
import type { GroupSpec } from './parsed-revision.ts'
import { beginProbation } from './probation.ts'
import { nonEmpty, type Round } from './round.ts'
import { needsStart } from './update-group.ts'

/** Notes what the update finds when it begins. An instance that an operator stops from now on stays stopped. */
export function beginUpdate(
  { cluster }: Round,
  { name, application }: ApplicationContext,
  groups: readonly GroupProgress[],
): Application {
  const unitsToStart = groups.flatMap(({ goal, goalTexts, instances }) => {
    const idle = new Set(instances.filter(needsStart).map(({ unit }) => unit.name))
    return [...goalTexts.keys()].filter((unitName) => {
      const unit = cluster.unit(unitName)
      // A new anchor is loaded before its turn, and started in it.
      if (unit === undefined) return goal?.isAnchor && goal.targetState === 'launched'
      return unit.targetState !== goal?.targetState || idle.has(unitName)
    })
  })
  const takenOver = groups
    .filter(
      ({ good, instances, instanceNames }) =>
        good === undefined &&
        instances.some(({ unit }) => instanceNames.has(unit.name) && cluster.owner(unit.name) !== name),
    )
    .map((group) => group.name)
  return { ...withLastRecord(application, { takenOver: nonEmpty(takenOver) }), unitsToStart }
}

/** Begins the rollback of an update that has failed, or halts the update. */
export function failUpdate(round: Round, context: ApplicationContext, failure: UpdateFailure): Application {
  const { application, contents } = context
  const { last, rollbackTarget } = contents
  if (application.state === 'rolling-back') {
    return { ...withLastRecord(application, { outcome: 'halted' }), state: 'halted', rollbackFailure: failure }
  }
  const isUnsafe = wouldRunTwice(context) || wouldSplitMount(round, context)
  if (rollbackTarget === undefined || !mayRollBack(context, groupOf(failure.unit)) || isUnsafe) {
    return { ...withLastRecord(application, { outcome: 'halted', failure }), state: 'halted' }
  }
  // The failed revision may have changed the target states of these groups, or begun to remove them.
  const changed = [...rollbackTarget.groups.values()].filter(
    ({ name, targetState }) => last.groups.get(name)?.targetState !== targetState,
  )
  const unitsToStart = [
    ...new Set([...context.unitsToStart, ...changed.flatMap(({ instances }) => [...instances.keys()])]),
  ]
  return { ...withLastRecord(application, { failure }), state: 'rolling-back', unitsToStart }
}

/** Whether a rollback would start a renamed unit again, while its successor stays. */
function wouldRunTwice(context: ApplicationContext): boolean {
  const { last, good } = context.contents
  const unitsOf = ({ instances }: GroupSpec) => Array.from(instances, ([name, text]) => ({ name, ...text }))
  const predecessorsOf = createPredecessorFinder(droppedGroups(context.contents).flatMap(unitsOf))
  const staying = [...last.groups.values()].filter(({ name }) => !mayRollBack(context, name))
  return staying.flatMap(unitsOf).some((unit) => {
    const before = good?.groups.get(groupOf(unit.name))?.instances.get(unit.name)
    return predecessorsOf(unit, before && { name: unit.name, ...before }).length > 0
  })
}

/** Whether a unit that goes back would write other files into a mount than a unit that stays. */
function wouldSplitMount({ cluster }: Round, context: ApplicationContext): boolean {
  const { last, good } = context.contents
  const staying = [...last.groups.values()]
    .filter(({ name }) => !mayRollBack(context, name))
    .flatMap(({ instances }) => [...instances.keys()].flatMap((name) => cluster.unit(name) ?? []))
  return [...(good?.groups.values() ?? [])]
    .filter(({ name }) => mayRollBack(context, name))
    .flatMap(({ instances }) => [...new Set(Array.from(instances.values(), ({ options }) => options))])
    .some((options) => staying.some((unit) => seedDifferently(options, unit.options)))
}

/** Ends an update or a rollback whose groups are all through. */
export function finishUpdate(
  round: Round,
  { application, contents }: ApplicationContext,
  groups: readonly GroupProgress[],
): Application {
  const { scale, good, preferredMachines } = application
  if (application.state === 'rolling-back') {
    const { revisions } = withLastRecord(application, { outcome: 'rolled-back' })
    return { state: 'rolled-back', revisions, good, scale, preferredMachines, unitsToStart: [] }
  }
  const kept = Object.entries(scale).filter(([group]) => contents.last.groups.has(group))
  const verdict = beginProbation(round, withLastRecord(application, { outcome: 'done' }), contents, groups)
  return { state: 'done', ...verdict, scale: Object.fromEntries(kept), preferredMachines, unitsToStart: [] }
}

/** Compares one group of an application with its revisions: which instances are outdated, changed, or have failed. */
import { hasMetadata, hasRequiredLabels } from '@cluster/scheduler/internal'
import { readFleetSettings } from '@cluster/unit-file/internal'
import { type ApplicationContext, type GroupSpecs, unitsWithText } from './application-context.ts'
import { crashesOf } from './crashes.ts'
import { hasPassed, type Instance, isStopped, keepTimers, observeInstances, waitForInstance } from './instances.ts'
import type { UnitText } from './observation.ts'
import type { GroupSpec } from './parsed-revision.ts'
import { type WaitRule, waitByPhase } from './phases.ts'
import type { Round } from './round.ts'
import { isJob, needsStep, requirementsOf, settingsOf } from './unit-text.ts'

/** The instances of a group in one revision, with their texts. It has none if the revision lacks the group. */
const textsOf = (spec: GroupSpec | undefined): GroupSpec['instances'] => spec?.instances ?? new Map()

/** The units that a group is to have. */
const instanceNamesOf = ({ goal, good, failed }: GroupSpecs): readonly string[] =>
  (goal === undefined ? [good, failed] : [goal]).flatMap((spec) => [...textsOf(spec).keys()])

/** The names in a group: those of its instances, and that of its template. */
export const namesOf = (specs: GroupSpecs): ReadonlySet<string> => new Set([specs.name, ...instanceNamesOf(specs)])

/** An instance with the text that the update gives it. */
type Wanted = {
  readonly instance: Instance
  readonly text: UnitText
  /** Whether that text gives the instance another process than the good revision does. */
  readonly isChanged: boolean
}

/** The instances of a group, compared with its goal. */
type Comparison = ReturnType<typeof compareWithGoal>

export type GroupProgress = ReturnType<typeof observeGroup>

/** Observes the instances of a group, and keeps their timers. */
export function observeGroup(round: Round, context: ApplicationContext, specs: GroupSpecs) {
  const { application, isRolling, isUpdating } = context
  const { name, goal, good, failed } = specs
  const goalTexts = textsOf(goal)
  // An instance with a text of its own has its own settings, too.
  const haveOneText = [...goalTexts.values()].every((text) => text === goal?.text)
  const all = observeInstances(round, name, {
    update: `${application.revisions.at(-1)?.number} ${isRolling}`,
    isUpdating,
    text: haveOneText ? goal?.text : undefined,
  })
  keepTimers(round, name, all)
  const comparison = compareWithGoal(round, context, specs, all)
  const { instances, surplus, instanceNames, wanted, outdated, goalOf } = comparison

  const judged = isUpdating ? all.filter((each) => isJudgedByUpdate(round, context, specs, comparison, each)) : []
  const servers = isRolling ? judged.filter(({ unit }) => !isJob(unit)) : []
  // A program may exit until what it needs is up. In a new group, such exits count only against their own instance.
  const crashes = servers.flatMap((instance) =>
    crashesOf(instance, good === undefined ? instance.timer.restarts.sinceFirstPass : undefined),
  )

  const { unproven, starting } = findAwaited(round, context, specs, comparison)
  const [awaited] = isUpdating ? [...unproven, ...starting] : []
  const { canaryRoom, isAtCanary } = countCanaries(context, specs, wanted)
  const isThrough =
    outdated.every(({ instance }) => isStopped(instance)) &&
    unproven.length === 0 &&
    canaryRoom === Number.POSITIVE_INFINITY
  return {
    name,
    goal,
    good,
    /** The group in the revision to which a failed update returns by itself. */
    rollbackTarget: context.contents.rollbackTarget?.groups.get(name),
    failed,
    instances,
    surplus,
    names: namesOf(specs),
    instanceNames,
    outdated,
    goalTexts,
    /** The units of the goal that exist. */
    goalUnits: unitsWithText(round.cluster, goalTexts),
    goalOf,
    /** The instances and spares whose failure is the fault of the update. `Recover=` applies to the others. */
    judged: new Set(judged),
    /** The instances and spares whose crashes count against the revision. */
    servers,
    crashes,
    failure: judged.find(({ failure }) => failure !== undefined)?.failure,
    /** How many more instances may get the new text before `promote`. */
    canaryRoom,
    isAtCanary,
    /** Whether every instance that is meant to run has its new text, and has passed if that has changed it. */
    isThrough,
    /** Whether the groups that come after this one may begin. */
    isUpdated: isGoalStored(round, context, goal) && isThrough,
    /** The instance that keeps the update from ending. */
    waitsFor: awaited && waitForInstance(round, awaited),
  }
}

function compareWithGoal(round: Round, context: ApplicationContext, specs: GroupSpecs, all: readonly Instance[]) {
  const { goal, good } = specs
  const instanceNames = new Set(instanceNamesOf(specs))
  const isSurplus = ({ unit }: Instance): boolean =>
    !instanceNames.has(unit.name) && round.cluster.owner(unit.name) === context.name
  // Instances that an operator has started by hand share the budget, and are otherwise left alone.
  const instances = all.filter((instance) => !isSurplus(instance))
  const goalOf = ({ unit }: Instance): UnitText | undefined => goal?.instances.get(unit.name)
  const wanted = instances.flatMap((instance): readonly Wanted[] => {
    const text = goalOf(instance)
    if (text === undefined || isLeaving(round, instance, text)) return []
    const skipsRun = context.isRollback && isJob(text)
    const isChanged = context.isRolling && !skipsRun && needsStep(good?.instances.get(instance.unit.name), text)
    return [{ instance, text, isChanged }]
  })
  const updated = wanted.filter(hasText)
  const changed = updated.filter(({ instance, isChanged }) => isChanged || instance.step?.kind === 'update')
  return {
    instanceNames,
    instances,
    surplus: all.filter(isSurplus),
    isSurplus,
    goalOf,
    wanted,
    updated,
    outdated: wanted.filter((each) => !hasText(each)),
    /** The instances to which the update has given a new process. */
    changed: new Set(changed.map(({ instance }) => instance)),
  }
}

const hasText = ({ instance, text }: Wanted): boolean => instance.hash === text.hash

/** Whether a failure of the instance is the fault of the update that is under way. */
function isJudgedByUpdate(
  { cluster }: Round,
  { application, isRolling, unitsToStart }: ApplicationContext,
  { goal, good }: GroupSpecs,
  { isSurplus, outdated, changed }: Comparison,
  instance: Instance,
): boolean {
  const { unit, hash, availability } = instance
  if (unitsToStart.has(unit.name)) return false
  if (isSurplus(instance)) {
    if (hash !== goal?.text.hash || availability === 'unplaced') return false
    const isNewText = isRolling && needsStep(good?.text, goal.text)
    return outdated.length > 0 || isNewText
  }
  if (!changed.has(instance)) return false
  if (availability !== 'unplaced') return true
  // A lack of machines is the fault of the update only if the instance is new, or would fit with its good text.
  const goodText = good?.instances.get(unit.name)
  return !application.isForced && (goodText === undefined || cluster.canPlace(unit.name, goodText))
}

/** Applies `waitByPhase`. `unproven`: the changed instances to wait for. `starting`: those that may still come up. */
function findAwaited(
  { cluster }: Round,
  { application: { isForced } }: ApplicationContext,
  { goal }: GroupSpecs,
  { wanted, updated, changed }: Comparison,
) {
  const isTextProven = updated.some(({ instance }) => hasPassed(instance))
  const hasHome = ({ unit }: Instance) =>
    [unit.name, ...cluster.companionsOf(unit.name)].some((each) => cluster.home(each) !== undefined)
  const waits: Readonly<Record<WaitRule, (instance: Instance) => boolean>> = {
    always: () => true,
    never: () => false,
    'in-step': ({ step }) => step !== undefined,
    'unless-forced': () => !isForced,
    'unless-forced-and-tried': (instance) => !isForced || !(isTextProven || hasHome(instance)),
    'unless-manual': ({ step }) => goal?.targetState !== 'loaded' || step !== undefined,
  }
  return {
    unproven: [...changed].filter((instance) => waits[waitByPhase[instance.phase].changed](instance)),
    starting: wanted.map(({ instance }) => instance).filter((each) => waits[waitByPhase[each.phase].any](each)),
  }
}

function countCanaries({ application }: ApplicationContext, { goal, good }: GroupSpecs, wanted: readonly Wanted[]) {
  // A new instance has no old version to compare with, so it is no canary.
  const replaced = wanted.filter(
    ({ instance, isChanged }) => isChanged && !isStopped(instance) && good?.instances.has(instance.unit.name),
  )
  const size =
    goal === undefined || application.isPromoted ? 0 : Math.min(settingsOf(goal.text).canary, replaced.length)
  const canaries = replaced.filter((each) => hasText(each) || each.instance.step?.hash === each.text.hash)
  const canaryRoom = size === 0 ? Number.POSITIVE_INFINITY : Math.max(0, size - canaries.length)
  return {
    canaryRoom,
    isAtCanary: canaryRoom === 0 && canaries.every((each) => hasText(each) && hasPassed(each.instance)),
  }
}

/** Whether the registry has all units of the goal. A unit that an operator has stopped during the update stays stopped. */
const isGoalStored = ({ cluster }: Round, { unitsToStart }: ApplicationContext, goal: GroupSpec | undefined): boolean =>
  [...textsOf(goal)].every(([name, text]) => {
    const unit = cluster.unit(name)
    const awaitsStart = unit?.targetState !== goal?.targetState && unitsToStart.has(name)
    return unit?.hash === text.hash && !awaitsStart
  })

/** Whether the new text of a global unit does not run on this machine. The instance goes when the unit's object changes. */
export function isLeaving({ cluster }: Round, { unit, place, machine, hash }: Instance, text: UnitText): boolean {
  if (place !== 'global' || hash === text.hash) return false
  const { status, metadata, apiMetadata } = cluster.machine(machine)
  const hasLabels = hasRequiredLabels(readFleetSettings(unit.name, text.options), { apiMetadata })
  return status !== 'missing' && !(hasLabels && hasMetadata(requirementsOf(unit.name, text).metadata, metadata))
}

/** Compares one group of an application with its revisions: which instances are outdated, changed, or have failed. */
import { hasMetadata, hasRequiredLabels } from '@cluster/scheduler/internal'
import { readFleetSettings } from '@cluster/unit-file/internal'
import { type Application, automaticRollbackTarget, type UpdateFailure } from '../application.ts'
import type { StepCause } from '../facts/cause.ts'
import { crashesOf } from './crashes.ts'
import { type Instance, keepTimers, observeInstances, waitForInstance } from './instances.ts'
import type { UnitText } from './observation.ts'
import type { GroupSpec } from './parsed-revision.ts'
import type { Round } from './round.ts'
import { isJob, needsStep, requirementsOf, settingsOf } from './unit-text.ts'

/** An application, and what follows from its record. */
export type ApplicationContext = {
  readonly name: string
  readonly application: Application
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

/** The units that a group is to have. */
export const instanceNamesOf = ({ goal, good, failed }: GroupSpecs): readonly string[] =>
  (goal === undefined ? [good, failed] : [goal]).flatMap((spec) => [...(spec?.instances.keys() ?? [])])

export type GroupProgress = ReturnType<typeof observeGroup>

/** Observes the instances of a group, and keeps their timers. */
export function observeGroup(round: Round, context: ApplicationContext, specs: GroupSpecs) {
  const { cluster } = round
  const { application, isRolling, isUpdating, isRollback } = context
  const { name, goal, good, failed } = specs
  const all = observeInstances(round, name, {
    update: `${application.revisions.at(-1)?.number} ${isRolling}`,
    isUpdating,
    // An instance with a text of its own has its own settings, too.
    settings:
      goal !== undefined && [...goal.instances.values()].every((text) => text === goal.text)
        ? settingsOf(goal.text)
        : undefined,
  })
  keepTimers(round, name, all)
  const instanceNames = new Set(instanceNamesOf(specs))
  const isSurplus = ({ unit }: Instance): boolean =>
    !instanceNames.has(unit.name) && cluster.owner(unit.name) === context.name
  const surplus = all.filter(isSurplus)
  // Instances that an operator has started by hand share the budget, and are otherwise left alone.
  const instances = all.filter((instance) => !isSurplus(instance))
  const goalOf = ({ unit }: Instance): UnitText | undefined => goal?.instances.get(unit.name)
  const wanted = instances.flatMap((instance) => {
    const text = goalOf(instance)
    return text === undefined || isLeaving(round, instance, text) ? [] : [{ instance, text }]
  })
  const outdated = wanted.filter(({ instance, text }) => instance.hash !== text.hash)

  /** Whether the update gives the instance a new process. A job does not run in a rollback. */
  const isChanged = ({ unit }: Instance, text: UnitText): boolean =>
    isRolling && needsStep(good?.instances.get(unit.name), text) && !(isRollback && isJob(text))
  const isJudged = (instance: Instance): boolean => {
    if (!isUpdating || application.unitsToStart?.includes(instance.unit.name)) return false
    if (isSurplus(instance)) {
      if (instance.hash !== goal?.text.hash || instance.availability === 'unplaced') return false
      return outdated.length > 0 || (isRolling && needsStep(good?.text, goal.text))
    }
    const text = goalOf(instance)
    if (instance.hash !== text?.hash || !(instance.step?.kind === 'update' || isChanged(instance, text))) return false
    // A lack of machines is the fault of the update only if the instance is new, or would fit with its good text.
    const goodText = good?.instances.get(instance.unit.name)
    return (
      instance.availability !== 'unplaced' ||
      (!application.isForced && (goodText === undefined || cluster.canPlace(instance.unit.name, goodText)))
    )
  }
  const broken = all.find((instance) => instance.failure !== undefined && isJudged(instance))
  const servers = isRolling ? all.filter((instance) => !isJob(instance.unit) && isJudged(instance)) : []
  // A program may exit until what it needs is up. In a new group, such exits count only against their own instance.
  const crashes = servers.flatMap((instance) =>
    crashesOf(instance, good === undefined ? (instance.timer?.restartsAtFirstPass ?? Number.POSITIVE_INFINITY) : 0),
  )

  const isTextProven = wanted.some(({ instance, text }) => instance.hash === text.hash && instance.hasPassed)
  const hasHome = (unit: string) =>
    [unit, ...cluster.companionsOf(unit)].some((each) => cluster.home(each) !== undefined)
  // A lost instance without a home lands elsewhere. It is waited for if no other instance has tried the text.
  const isExcused = ({ availability, unit }: Instance): boolean =>
    availability === 'stopped' ||
    (application.isForced === true &&
      (availability === 'unplaced' || (availability === 'lost' && (isTextProven || hasHome(unit.name)))))
  // The revision only loads a job that has a timer. If an operator has started it, its runs may follow without a pause.
  const awaitable = wanted.filter(
    ({ instance }) => !(goal?.targetState === 'loaded' && instance.isJobRunning && instance.step === undefined),
  )
  const unproven = awaitable.find(
    ({ instance, text }) =>
      instance.hash === text.hash &&
      !instance.hasPassed &&
      !isExcused(instance) &&
      (instance.step?.kind === 'update' || isChanged(instance, text)),
  )?.instance
  /** An instance that the update has not changed is waited for, but only as long as it may still come up. */
  const starting = awaitable.find(
    ({ instance }) =>
      instance.availability === 'unknown' ||
      (instance.isJobRunning && instance.step !== undefined) ||
      (instance.timer !== undefined && instance.run?.isStopping === true) ||
      (instance.timer?.notPassedSinceMs !== undefined &&
        instance.failing === undefined &&
        !(instance.isOverdue && application.isForced)),
  )?.instance

  const changed = wanted.filter(
    ({ instance, text }) =>
      instance.availability !== 'stopped' && isChanged(instance, text) && good?.instances.has(instance.unit.name),
  )
  const canarySize =
    goal === undefined || application.isPromoted ? 0 : Math.min(settingsOf(goal.text).canary, changed.length)
  const canaries = changed.filter(
    ({ instance, text }) => instance.hash === text.hash || instance.step?.hash === text.hash,
  )
  const isStored = [...(goal?.instances ?? [])].every(([unit, text]) => {
    const stored = cluster.unit(unit)
    return (
      stored?.hash === text.hash &&
      (stored.targetState === goal?.targetState || !application.unitsToStart?.includes(unit))
    )
  })
  const awaited = isUpdating ? (unproven ?? starting) : undefined
  const hasOutdated = outdated.some(({ instance }) => instance.availability !== 'stopped')
  return {
    name,
    goal,
    good,
    /** False if the good revision has units whose data has passed to others, or names secrets that may be deleted. */
    mayCreateGood: automaticRollbackTarget(application) !== undefined,
    failed,
    instances,
    surplus,
    instanceNames,
    outdated,
    goalOf,
    isJudged,
    /** The instances and spares whose crashes count against the revision. */
    servers,
    crashes,
    failure: broken && failureOf(broken),
    /** How many more instances may get the new text before `promote`. */
    canaryRoom: canarySize === 0 ? Number.POSITIVE_INFINITY : Math.max(0, canarySize - canaries.length),
    isAtCanary:
      canarySize > 0 &&
      canaries.length >= canarySize &&
      canaries.every(({ instance, text }) => instance.hash === text.hash && instance.hasPassed),
    /** Whether every instance that the update has changed so far has passed. */
    isProven: unproven === undefined,
    /** Whether the groups that come after this one may begin. */
    isUpdated: isStored && !hasOutdated && unproven === undefined && canarySize === 0,
    /** The instance that keeps the update from ending. */
    waitsFor: awaited && waitForInstance(round, awaited),
  }
}

/** Whether the new text of a global unit does not run on this machine. The instance goes when the unit's object changes. */
export function isLeaving({ cluster }: Round, { unit, machine, hash }: Instance, text: UnitText): boolean {
  if (!unit.requirements.global || machine === undefined || hash === text.hash) return false
  const { status, metadata, apiMetadata } = cluster.machine(machine)
  // The cached settings have no instance for `%i`.
  const settings = unit.name.includes('@') ? readFleetSettings(unit.name, text.options) : settingsOf(text)
  const hasLabels = hasRequiredLabels(settings, { apiMetadata })
  return status !== 'missing' && !(hasLabels && hasMetadata(requirementsOf(unit.name, text).metadata, metadata))
}

/** The instance's failure in its stored form. */
export const failureOf = ({ unit, machine, failure }: Instance): UpdateFailure | undefined =>
  failure && { unit: unit.name, machine, reason: failure.reason, log: failure.log, invocation: failure.invocation }

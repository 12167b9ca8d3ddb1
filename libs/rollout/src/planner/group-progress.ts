/** Compares one group of an application with its revisions: which members are outdated, changed, or have failed. */
import { hasMetadata, hasRequiredLabels } from '@cluster/scheduler/internal'
import { readFleetSettings } from '@cluster/unit-file'
import type { Application, UpdateFailure } from '../application.ts'
import type { StepCause } from '../facts/cause.ts'
import { keepTimers, type Member, observeMembers, waitForInstance } from './members.ts'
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
  /** `isRolling` or `rolling-back`: a member's failure changes the state. */
  readonly isUpdating: boolean
  /** The members go back to earlier texts, automatically or by `rollback`. */
  readonly isRollback: boolean
  /** The cause of its steps. */
  readonly cause: StepCause
}

/** One group in the revisions that matter. */
export type GroupSpecs = {
  readonly name: string
  /** What the members are updated to. Absent while they keep what they have. */
  readonly goal: GroupSpec | undefined
  readonly good: GroupSpec | undefined
  /** The group in the failed revision, while the members keep what they have. */
  readonly failed?: GroupSpec | undefined
}

export type GroupProgress = ReturnType<typeof observeGroup>

/** Observes the members of a group, and keeps their timers. */
export function observeGroup(round: Round, context: ApplicationContext, specs: GroupSpecs) {
  const { cluster } = round
  const { application, isRolling, isUpdating, isRollback } = context
  const { name, goal, good, failed } = specs
  const all = observeMembers(round, name, {
    update: `${application.revisions.at(-1)?.number} ${isRolling}`,
    isUpdating,
    // An instance with a text of its own has its own settings, too.
    settings:
      goal !== undefined && [...goal.members.values()].every((text) => text === goal.text)
        ? settingsOf(goal.text)
        : undefined,
  })
  keepTimers(round, name, all)
  const memberNames = new Set(
    (goal === undefined ? [good, failed] : [goal]).flatMap((spec) => [...(spec?.members.keys() ?? [])]),
  )
  const isSurplus = ({ unit }: Member): boolean =>
    !memberNames.has(unit.name) && cluster.owner(unit.name) === context.name
  const surplus = all.filter(isSurplus)
  // Instances that an operator has started by hand share the budget, and are otherwise left alone.
  const members = all.filter((member) => !isSurplus(member))
  const goalOf = ({ unit }: Member): UnitText | undefined => goal?.members.get(unit.name)
  const wanted = members.flatMap((member) => {
    const text = goalOf(member)
    return text === undefined || isLeaving(round, member, text) ? [] : [{ member, text }]
  })
  const outdated = wanted.filter(({ member, text }) => member.hash !== text.hash)

  /** Whether the update gives the member a new process. A job does not run in a rollback. */
  const isChanged = ({ unit }: Member, text: UnitText): boolean =>
    isRolling && needsStep(good?.members.get(unit.name), text) && !(isRollback && isJob(text))
  const isJudged = (member: Member): boolean => {
    if (!isUpdating || application.unitsToStart?.includes(member.unit.name)) return false
    if (isSurplus(member))
      return member.hash === goal?.text.hash && outdated.length > 0 && member.availability !== 'unplaced'
    const text = goalOf(member)
    if (member.hash !== text?.hash || !(member.step?.kind === 'update' || isChanged(member, text))) return false
    // A lack of machines is the fault of the update only if the member is new, or would fit with its good text.
    const goodText = good?.members.get(member.unit.name)
    return (
      member.availability !== 'unplaced' ||
      (!application.isForced && (goodText === undefined || cluster.canPlace(member.unit.name, goodText)))
    )
  }
  const broken = all.find((member) => member.failure !== undefined && isJudged(member))

  const isTextProven = wanted.some(({ member, text }) => member.hash === text.hash && member.hasPassed)
  const hasHome = (unit: string) =>
    [unit, ...cluster.companionsOf(unit)].some((each) => cluster.home(each) !== undefined)
  // A lost member without a home lands elsewhere. It is waited for if no other member has tried the text.
  const isExcused = ({ availability, unit }: Member): boolean =>
    availability === 'stopped' ||
    (application.isForced === true &&
      (availability === 'unplaced' || (availability === 'lost' && (isTextProven || hasHome(unit.name)))))
  const unproven = wanted.find(
    ({ member, text }) =>
      member.hash === text.hash &&
      !member.hasPassed &&
      !isExcused(member) &&
      (member.step?.kind === 'update' || isChanged(member, text)),
  )?.member
  /** A member that the update has not changed is waited for, but only as long as it may still come up. */
  const starting = wanted.find(
    ({ member }) =>
      member.availability === 'unknown' ||
      (member.timer?.notPassedSinceMs !== undefined && member.failing === undefined),
  )?.member

  const changed = wanted.filter(
    ({ member, text }) =>
      member.availability !== 'stopped' && isChanged(member, text) && good?.members.has(member.unit.name),
  )
  const canarySize =
    goal === undefined || application.isPromoted ? 0 : Math.min(settingsOf(goal.text).canary, changed.length)
  const canaries = changed.filter(({ member, text }) => member.hash === text.hash || member.step?.hash === text.hash)
  const isStored = [...(goal?.members ?? [])].every(([unit, text]) => {
    const stored = cluster.unit(unit)
    return (
      stored?.hash === text.hash &&
      (stored.targetState === goal?.targetState || !application.unitsToStart?.includes(unit))
    )
  })
  const awaited = isUpdating ? (unproven ?? starting) : undefined
  const hasOutdated = outdated.some(({ member }) => member.availability !== 'stopped')
  return {
    name,
    goal,
    good,
    failed,
    members,
    surplus,
    memberNames,
    outdated,
    goalOf,
    isJudged,
    failure: broken && failureOf(broken),
    /** How many more members may get the new text before `promote`. */
    canaryRoom: canarySize === 0 ? Number.POSITIVE_INFINITY : Math.max(0, canarySize - canaries.length),
    isAtCanary:
      canarySize > 0 &&
      canaries.length >= canarySize &&
      canaries.every(({ member, text }) => member.hash === text.hash && member.hasPassed),
    /** Whether every member that the update has changed so far has passed. */
    isProven: unproven === undefined,
    /** Whether the groups that come after this one may begin. */
    isUpdated: isStored && !hasOutdated && unproven === undefined && canarySize === 0,
    /** The instance that keeps the update from ending. */
    waitsFor: awaited && waitForInstance(round, awaited),
  }
}

/** Whether the new text of a global unit does not run on this machine. The member goes when the unit's object changes. */
export function isLeaving({ cluster }: Round, { unit, machine, hash }: Member, text: UnitText): boolean {
  if (!unit.requirements.global || machine === undefined || hash === text.hash) return false
  const { status, metadata, apiMetadata } = cluster.machine(machine)
  // The cached settings have no instance for `%i`.
  const settings = unit.name.includes('@') ? readFleetSettings(unit.name, text.options) : settingsOf(text)
  const hasLabels = hasRequiredLabels(settings, { apiMetadata })
  return status !== 'missing' && !(hasLabels && hasMetadata(requirementsOf(unit.name, text).metadata, metadata))
}

const failureOf = ({ unit, machine, failure }: Member): UpdateFailure | undefined =>
  failure && { unit: unit.name, machine, reason: failure.reason, log: failure.log }

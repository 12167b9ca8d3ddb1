/** Brings one group of an application to its goal: creates units, changes texts that need no step, and asks for the steps. */

import { describeUnit } from '@cluster/unit-file/internal'
import type { StepWait } from '../facts/wait.ts'
import { groupOf, type Step } from '../steps.ts'
import type { Candidate } from './admission.ts'
import type { ApplicationContext, GroupProgress } from './group-progress.ts'
import { type Instance, isDown } from './instances.ts'
import type { StoredUnit, UnitText } from './observation.ts'
import type { GroupSpec } from './parsed-revision.ts'
import { type GroupDemands, giveText, planSteps } from './plan-group.ts'
import { setTargetState } from './removal.ts'
import { restartStep } from './requested-steps.ts'
import type { Decision, Round, Write } from './round.ts'
import { deferForJobs, type JobWait, movesWithText } from './running-jobs.ts'
import { createUnit, planSpares, type SurplusPlan } from './spares.ts'
import { drainMsOfUpdate, guardsData, needsStep, requirementsOf, settingsOf } from './unit-text.ts'

type GroupTurn = {
  /** A group that must be updated before this one begins. */
  readonly blockedBy: string | undefined
  /** Whether all groups are updated, so that what the revision has dropped may go. */
  readonly isRemovalDue: boolean
  /** Set while an instance of any group has crashed with the new text. No serving instance takes a step then. */
  readonly crashWait: StepWait | undefined
  readonly surplusOf: GroupDemands['surplusOf']
  readonly jobWait: JobWait | undefined
  /** The `companionSpec` of another group. */
  readonly companionSpecOf: (group: string) => GroupSpec | undefined
}

/** The writes that need no step: new units, texts that interrupt no instance, and target states. `wait`: a job holds one back. */
export function prepareGroup(
  round: Round,
  context: ApplicationContext,
  group: GroupProgress,
  blockedBy: string | undefined,
) {
  const isOpen = isGroupOpen(group, blockedBy)
  const changes = isOpen ? [...directWrites(round, context, group), ...planStarts(round, context, group).writes] : []
  return deferForJobs(round, [...creations(round, context, group, isOpen), ...changes], context.application.isForced)
}

const isGroupOpen = ({ goal }: GroupProgress, blockedBy: string | undefined): boolean =>
  goal !== undefined && blockedBy === undefined

/** Plans the steps of a group that is prepared. `started` are the units of `unitsToStart` that need nothing more. */
export function updateGroup(
  round: Round,
  context: ApplicationContext,
  group: GroupProgress,
  { blockedBy, isRemovalDue, crashWait, surplusOf, companionSpecOf, jobWait }: GroupTurn,
): Decision & SurplusPlan & { readonly started: readonly string[] } {
  const { name, goal, good, instances, surplus, instanceNames, outdated } = group
  const isOpen = isGroupOpen(group, blockedBy)
  const starts = planStarts(round, context, isOpen ? group : undefined)
  // A step would run the text that a deferred write only loads.
  const updates = jobWait === undefined ? updateCandidates(round, context, group, isOpen) : []
  const isTryingGoal =
    updates.length > 0 || (goal !== undefined && instances.some(({ step }) => step?.hash === goal.text.hash))
  const spec = isTryingGoal ? goal : specOfNewUnits(group, isOpen)
  const text = spec?.replicas !== undefined && spec.targetState === 'launched' ? spec.text : undefined
  // A rollback would need the instance, or the steps that wait for an earlier group will need it as their spare.
  // A spare also stays while a crash is in question, because it may be the instance that has crashed.
  const isSpareNeeded = (!isOpen && outdated.length > 0) || crashWait !== undefined
  const retained = (context.isRolling ? surplus : []).filter(
    ({ unit, hash }) =>
      (!isRemovalDue && good?.instances.has(unit.name)) || (isSpareNeeded && hash === goal?.text.hash),
  )
  const tied = spec?.tied.flatMap((other) => companionSpecOf(other) ?? []) ?? []
  const input = { application: context.name, group: name, instances, instanceNames, surplus, retained, text, tied }
  const hasCrashed = crashWait?.kind === 'instance' && groupOf(crashWait.blocker.unit) === name
  const { writes, wakeAtMs, spares } = planSteps(round, name, {
    instances,
    surplus,
    retained,
    tied: spec?.tied,
    surplusOf,
    goalOf: group.goalOf,
    isJudged: group.isJudged,
    candidates: [...updates, ...starts.candidates],
    holdWait: crashWait,
    waitsFor: hasCrashed
      ? crashWait
      : blockedBy !== undefined && !group.isUpdated
        ? { kind: 'earlier-group', group: blockedBy }
        : group.waitsFor,
    planSpares: (need) => planSpares(round, input, need),
    jobWait,
    isForced: context.application.isForced,
  })
  return {
    writes: [...writes, ...leftovers(round, context, group)],
    wakeAtMs,
    started: starts.started,
    tied: spec?.tied ?? [],
    surplus,
    spares,
  }
}

/** What an instance of this group is made from if it runs beside the spare of another. Data is never made for a spare. */
export function companionSpec(group: GroupProgress, blockedBy: string | undefined): GroupSpec | undefined {
  const spec = specOfNewUnits(group, isGroupOpen(group, blockedBy)) ?? (group.goal?.isAnchor ? group.goal : undefined)
  return spec === undefined || settingsOf(spec.text).sticky ? undefined : spec
}

/** A new unit gets the good text while its group waits for its turn or for `promote`, and after a failure. */
function specOfNewUnits({ goal, good, mayCreateGood, failed, canaryRoom, instances }: GroupProgress, isOpen: boolean) {
  if (isOpen && canaryRoom === Number.POSITIVE_INFINITY) return goal
  // An instance that returns after `scale` finds its data, which a newer version may have converted.
  const newest = failed ?? goal
  if (good !== undefined && newest !== undefined && guardsData(newest.text) && needsStep(good.text, newest.text)) {
    const isAhead = ({ unit }: Instance) => needsStep(unit, good.instances.get(unit.name) ?? good.text)
    if (instances.length === 0 || instances.some(isAhead)) return failed
  }
  // A group that the failed update has not reached stays absent.
  return (mayCreateGood ? good : undefined) ?? (instances.length > 0 ? failed : undefined)
}

function creations(round: Round, context: ApplicationContext, group: GroupProgress, isOpen: boolean): readonly Write[] {
  const { name, goal, instanceNames } = group
  const spec = specOfNewUnits(group, isOpen)
  return [...new Set([name, ...instanceNames])].flatMap((unit) => {
    if (round.cluster.unit(unit) !== undefined) return []
    if (!instanceNames.has(unit))
      return spec === undefined ? [] : createUnit(round, context.name, unit, spec.text, 'inactive')
    const text = spec?.instances.get(unit)
    if (spec !== undefined && text !== undefined) return createUnit(round, context.name, unit, text, spec.targetState)
    // An earlier group may need this unit beside it, so it is loaded before its turn.
    const early =
      goal !== undefined &&
      (goal.targetState === 'loaded' || (goal.isAnchor && context.application.unitsToStart?.includes(unit)))
        ? goal.instances.get(unit)
        : undefined
    return early === undefined ? [] : createUnit(round, context.name, unit, early, 'loaded')
  })
}

/** The changes of text that interrupt no instance, and the last write of a global unit's update. */
function directWrites(round: Round, context: ApplicationContext, group: GroupProgress): readonly Write[] {
  const { cluster } = round
  const { name, goal, instanceNames, outdated } = group
  const template = instanceNames.has(name) ? undefined : cluster.unit(name)
  const isThrough =
    outdated.every(({ instance }) => instance.availability === 'stopped') &&
    group.isProven &&
    group.canaryRoom === Number.POSITIVE_INFINITY
  const writes: Write[] = []
  if (template !== undefined && goal !== undefined && template.hash !== goal.text.hash && isThrough) {
    writes.push({ kind: 'text', unit: name, before: template.hash, after: goal.text })
  }
  for (const [unitName, after] of goal?.instances ?? []) {
    const unit = cluster.unit(unitName)
    if (unit === undefined || unit.hash === after.hash) continue
    const { global } = unit.requirements
    // A build runs again, or its tag would stay on the image of the failed revision.
    const skipsRun = context.isRollback && !global && describeUnit(after).role === 'job' && needsStep(unit, after)
    const isReplacedWhole = unit.targetState !== 'launched' || global !== requirementsOf(unitName, after).global
    if (skipsRun || isReplacedWhole || !needsStep(unit, after) || (global && isThrough)) {
      writes.push({ kind: 'text', unit: unitName, before: unit.hash, after, skipsRun })
    }
  }
  for (const { instance, text } of outdated) {
    if (instance.hash === instance.unit.hash || needsStep(textOf(instance, group), text)) continue
    writes.push(giveText(instance, text, cluster.machineTexts(instance.unit.name)))
  }
  return writes
}

function textOf({ unit, hash }: Instance, { good }: GroupProgress): UnitText | undefined {
  return [unit, good?.instances.get(unit.name)].find((text) => text?.hash === hash)
}

function updateCandidates(
  round: Round,
  context: ApplicationContext,
  group: GroupProgress,
  isOpen: boolean,
): readonly Candidate[] {
  const { cause, application, isRollback } = context
  const candidates = group.outdated.flatMap(({ instance, text }): readonly Candidate[] => {
    const { unit, machine, availability, step } = instance
    const isStopped = unit.requirements.global ? availability === 'stopped' : unit.targetState !== 'launched'
    if (isStopped || step?.hash === text.hash || !needsStep(textOf(instance, group), text)) return []
    // On the way back, a broken instance does not wait for its turn: the groups before it may need it to pass.
    if (!isOpen && !(isRollback && isDown(instance))) return []
    const update: Step = { kind: 'update', unit: unit.name, machine, hash: text.hash, cause }
    const [movesCompanions, drainMs] = [movesWithText(round, unit, text), drainMsOfUpdate(unit, text)]
    return [{ instance, step: update, isForced: application.isForced, movesCompanions, drainMs }]
  })
  if (candidates.length <= group.canaryRoom) return candidates
  const rank = ({ instance }: Candidate): number => (isDown(instance) ? 0 : instance.availability === 'ready' ? 1 : 2)
  return candidates.toSorted((one, other) => rank(one) - rank(other)).slice(0, group.canaryRoom)
}

/** Starts the units that were stopped or failing when the revision was committed, once they have its text. */
function planStarts(round: Round, { application, cause }: ApplicationContext, group: GroupProgress | undefined) {
  const { goal, instances = [] } = group ?? {}
  const writes: Write[] = []
  const candidates: Candidate[] = []
  const started: string[] = []
  for (const name of application.unitsToStart ?? []) {
    const [unit, text] = [round.cluster.unit(name), goal?.instances.get(name)]
    if (goal === undefined || unit === undefined || text === undefined) continue
    const own = instances.filter((instance) => instance.unit === unit)
    if (unit.targetState !== goal.targetState) {
      if (unit.hash === text.hash || goal.targetState === 'loaded') writes.push(setTargetState(unit, goal.targetState))
      continue
    }
    // An instance with another text gets a new process from its update.
    const idle = own.filter(
      (instance) =>
        needsStart(instance) &&
        instance.step === undefined &&
        !needsStep(instance.hash === text.hash ? text : unit, text),
    )
    for (const instance of idle)
      candidates.push({ instance, step: restartStep(round, instance, cause), isForced: application.isForced })
    if (idle.length === 0) started.push(name)
  }
  return { writes, candidates, started }
}

/** Whether `apply` starts an instance again. A unit that is only loaded, such as the job of a timer, is never started. */
export const needsStart = ({ unit, run, failing, availability }: Instance): boolean =>
  unit.targetState === 'launched' &&
  (run?.status === 'stopped' || (failing !== undefined && availability === 'unready'))

/** Repairs and deletes keys that no longer mean anything: an invalid target state, `text-MACHINE`, the owner of no unit. */
function leftovers({ cluster }: Round, context: ApplicationContext, group: GroupProgress): readonly Write[] {
  const { name, goal, good, instances, instanceNames } = group
  return [...cluster.unitsOf(name)].flatMap((unitName): readonly Write[] => {
    if (cluster.owner(unitName) !== context.name) return []
    const unit = cluster.unit(unitName)
    if (unit === undefined)
      return unitName === name || instanceNames.has(unitName)
        ? []
        : [{ kind: 'destroy', unit: unitName, before: undefined }]
    const spec = goal ?? good
    if (unit.targetState === undefined && spec?.instances.has(unitName)) return [setTargetState(unit, spec.targetState)]
    return staleMachineTexts(unit, cluster.machineTexts(unitName), instances, goal?.instances.get(unitName))
  })
}

function staleMachineTexts(
  unit: StoredUnit,
  texts: ReadonlyMap<string, string>,
  instances: readonly Instance[],
  goal: UnitText | undefined,
): readonly Write[] {
  if (texts.size === 0) return []
  const running = new Set(
    instances.flatMap((each) =>
      each.unit === unit && unit.requirements.global && each.availability !== 'stopped' ? each.machine : [],
    ),
  )
  return [...texts]
    .filter(([machine, hash]) => hash === unit.hash || (unit.hash === goal?.hash && !running.has(machine)))
    .map(([machine, before]) => ({ kind: 'machine-text', unit: unit.name, machine, before, after: undefined }))
}

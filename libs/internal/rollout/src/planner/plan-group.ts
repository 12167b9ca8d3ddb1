/**
 * Plans the steps of one group: ends those that are over, admits new ones, stores them, and only then acts. The action of a
 * step follows from the stored step, so any leader can finish it.
 */

import { factKey } from '../facts/fact.ts'
import type { StepWait } from '../facts/wait.ts'
import { type GroupSteps, groupOf, type Step } from '../steps.ts'
import { type AdmissionInput, admitSteps, type Candidate } from './admission.ts'
import { type Instance, isDown, keepTimers, observeInstances, waitForInstance } from './instances.ts'
import type { UnitText } from './observation.ts'
import { planRecovery } from './recovery.ts'
import { cannotMove, leaveCandidates, planMoveRequests, transferCandidates } from './requested-steps.ts'
import { isStepHalted, planRollingRequests, requestedText } from './rolling-requests.ts'
import { type Decision, earliestAfter, type Round, type Write } from './round.ts'
import { deferForJobs, findRunningJob, type JobWait } from './running-jobs.ts'
import { counterpart, type SpareNeed, type SparesPlan } from './spares.ts'

/** What an application adds to the planning of its group. */
export type GroupDemands = {
  /** The instances, without those above the count. */
  readonly instances: readonly Instance[]
  readonly surplus: readonly Instance[]
  /** The instances above the count that must stay for now, and so have to leave a draining machine. */
  readonly retained: readonly Instance[]
  /** The templates of which a spare has an instance beside it. */
  readonly tied?: readonly string[] | undefined
  readonly surplusOf?: AdmissionInput['surplusOf']
  /** The text that an instance is being updated to. */
  readonly goalOf: (instance: Instance) => UnitText | undefined
  readonly candidates: readonly Candidate[]
  /** Whether a failure of the instance fails the update, instead of being recovered. */
  readonly isJudged: (instance: Instance) => boolean
  readonly planSpares: (need: SpareNeed) => SparesPlan
  /** Set while only instances that are down may take a step. */
  readonly holdWait?: StepWait | undefined
  readonly waitsFor?: StepWait | undefined
  /** The job for which a write without a step waits. */
  readonly jobWait?: JobWait | undefined
  /** The application's update is forced, so the removal of an instance above the count may end a job. */
  readonly isForced?: boolean | undefined
}

/**
 * Plans a group that no application updates: its requests, drains and recoveries.
 * @param jobWait the job for which the group's removal waits
 */
export function planGroup(round: Round, group: string, jobWait?: JobWait): Decision {
  const instances = observeInstances(round, group)
  const { writes, wakeAtMs } = planSteps(round, group, {
    instances,
    surplus: [],
    retained: [],
    goalOf: () => undefined,
    candidates: [],
    isJudged: () => false,
    planSpares: () => ({ spares: [], writes: [] }),
    jobWait,
  })
  const needsTimers = instances.some(
    ({ unit, step, settings }) => (step ?? round.cluster.request(unit.name)) !== undefined || settings.recover !== 'no',
  )
  keepTimers(round, group, needsTimers ? instances : [])
  return { writes, wakeAtMs: needsTimers ? wakeAtMs : Number.POSITIVE_INFINITY }
}

/** Plans the steps of a group. */
export function planSteps(round: Round, group: string, demands: GroupDemands): Decision & Pick<SparesPlan, 'spares'> {
  const { instances, surplus } = demands
  const goalOf = (instance: Instance) => demands.goalOf(instance) ?? requestedText(round, instance.unit.name)
  const all = [...instances, ...surplus]
  const before = round.cluster.steps(group)
  const going = new Map<Instance, Step>()
  for (const instance of all) {
    if (instance.step !== undefined && !isOver(round, instance, instance.step, goalOf(instance)))
      going.set(instance, instance.step)
  }

  const rolling = planRollingRequests(round, group, demands, going)
  const requests = planMoveRequests(round, group, all, [...going.values()])
  const asked = onePerInstance(
    [
      ...transferCandidates(round, all),
      ...demands.candidates,
      ...requests.candidates,
      ...rolling.candidates,
      ...leaveCandidates(round, [...instances, ...demands.retained]),
    ],
    going,
  )
  const sparesPlan = demands.planSpares({
    doStepsWait: asked.some(({ instance }) => !isDown(instance) && !surplus.includes(instance)),
    areStepsUnderWay: [...going.keys(), ...asked.map(({ instance }) => instance)].some(
      (instance) => !surplus.includes(instance),
    ),
    isInstanceInStep: [...going.keys()].some((instance) => !surplus.includes(instance)),
  })
  const { spares, spareWait, removalWait } = sparesPlan
  const { writes: spareWrites, wait: surplusJobWait } = deferForJobs(round, sparesPlan.writes, demands.isForced)
  const busy = new Set([
    ...going.keys(),
    ...asked.filter(({ instance }) => isDown(instance)).map(({ instance }) => instance),
  ])
  const eligible = [...instances, ...spares].filter(
    (instance) => !busy.has(instance) && instance.step === undefined && !demands.isJudged(instance),
  )
  const recovery = planRecovery(round, all, eligible, before?.recoveries ?? [])
  // A spare stands in for an instance, so it is not interrupted on request.
  const candidates = onePerInstance(
    [...asked.filter(({ instance }) => !spares.includes(instance)), ...recovery.candidates],
    going,
  )
  const { admitted, waitsFor, wakeAtMs } = admitSteps(
    round,
    {
      group,
      instances,
      steps: [...going.values()],
      spares,
      holdWait: demands.holdWait ?? spareWait,
      surplusOf: demands.surplusOf,
    },
    candidates,
  )
  for (const { instance, step } of admitted) {
    // An application reports the progress of its own update.
    const isRevision = step.kind === 'update' && step.cause.kind !== 'replace'
    const isOrderly = !isRevision && instance.availability === 'ready' && instance.failing === undefined
    going.set(instance, isOrderly ? { ...step, interruptedAtMs: round.wallMs } : step)
  }
  const records = new Map(recovery.records)
  for (const { instance, step, record } of recovery.candidates) {
    if (going.get(instance)?.cause === step.cause) records.set(instance.key, record)
  }

  const steps = [...going.values()]
  round.plannedSteps.set(group, steps)
  // A step under way is explanation enough, and a reason that changed with each step would double the writes.
  // A start that the agent holds back has no deadline, also while the old process still serves.
  const isProgressing = [...going.keys()].some(
    ({ run, isOverdue, isJobRunning }) =>
      run !== undefined && run.status !== 'held' && !run.isHeld && !isOverdue && !isJobRunning,
  )
  const overdue = [...going.keys()].find(({ isOverdue }) => isOverdue)
  const jobWait = waitsFor?.kind === 'job' ? waitsFor : (demands.jobWait ?? surplusJobWait)
  const created = spareWrites.flatMap((write) =>
    write.kind === 'create' && groupOf(write.unit) === group ? write.unit : [],
  )
  const standing = surplus.filter((each) => spares.includes(each) || before?.standIns?.includes(each.unit.name))
  const withCompanions = (unit: string) => [unit, ...(demands.tied ?? []).map((other) => counterpart(unit, other))]
  const after = storedSteps({
    steps,
    waitsFor:
      jobWait ??
      (isProgressing
        ? undefined
        : (waitsFor ??
          rolling.waitsFor ??
          demands.waitsFor ??
          removalWait ??
          (overdue && waitForInstance(round, overdue)))),
    spares: [...new Set([...surplus.map(({ unit }) => unit.name), ...created])],
    standIns: [...new Set([...standing.map(({ unit }) => unit.name), ...created].flatMap(withCompanions))],
    spareCreatedAtMs: created.length > 0 ? round.wallMs : before?.spareCreatedAtMs,
    recoveries: [...records.values()],
  })
  const writes: readonly Write[] = [
    ...rolling.writes,
    ...(isSame(before, after) ? [] : [{ kind: 'steps', group, before, after } as const]),
    ...[...going].flatMap(([instance, step]) => actionOf(round, instance, step, goalOf(instance))),
    ...requests.writes,
    ...spareWrites,
  ]
  return {
    writes,
    spares,
    wakeAtMs: earliestAfter(round.nowMs, [wakeAtMs, recovery.wakeAtMs, ...all.map(({ changesAtMs }) => changesAtMs)]),
  }
}

/** A step ends when its instance has passed or is failing, and when its action is no longer wanted or possible. */
function isOver(round: Round, instance: Instance, step: Step, goal: UnitText | undefined): boolean {
  const { unit, machine, hash, availability, isCurrent } = instance
  if (step.kind === 'transfer' && round.cluster.transfer(unit.name)?.id === step.order) return false
  if (isStepHalted(round, instance)) return true
  if (step.kind === 'move' && machine === step.machine) return cannotMove(round, step)
  if (wouldEndJob(round, instance, step, goal)) return true
  if (step.kind === 'update' && hash !== step.hash) return goal?.hash !== step.hash
  if (unit.targetState !== 'launched' || (availability === 'stopped' && isCurrent)) return true
  // A restart on a lost machine is pointless, and its order would be written again for ever.
  if (step.kind === 'restart' && availability === 'lost') return true
  // An update waits for an overdue instance without a step, so that it can be moved. A request has only its step.
  if (instance.isOverdue) return step.cause.kind !== 'restart' && step.cause.kind !== 'replace'
  return instance.hasPassed || instance.failing !== undefined || instance.isStuck
}

/**
 * Whether a job has begun between the admission of a step and its action, as it may during a change of leader. The step
 * must then be admitted again. `restart` names what it ends, and the timers of a move are paused before it.
 */
function wouldEndJob(round: Round, instance: Instance, step: Step, goal: UnitText | undefined): boolean {
  const { kind, cause, unit, interrupts = [], machine } = step
  if (kind === 'move' || cause.kind === 'restart' || machine === undefined) return false
  const isPending = actionOf(round, instance, step, goal).length > 0
  return isPending && findRunningJob(round, [unit, ...interrupts], machine) !== undefined
}

/** The first candidate of each instance. An instance in a step takes only an update, or a move instead of a restart. */
function onePerInstance(candidates: readonly Candidate[], going: ReadonlyMap<Instance, Step>): readonly Candidate[] {
  const chosen = new Map<Instance, Candidate>()
  for (const candidate of candidates) {
    const { instance, step } = candidate
    const current = going.get(instance)
    const isWaitingToMove =
      current?.kind === 'transfer' || (current?.kind === 'move' && current.machine === instance.machine)
    const mayReplace =
      step.kind === 'update'
        ? current?.hash !== step.hash && !isWaitingToMove
        : step.kind === 'move' && current?.kind === 'restart'
    if (!chosen.has(instance) && (current === undefined || mayReplace)) chosen.set(instance, candidate)
  }
  return [...chosen.values()]
}

/** The write that carries out a step, if it is still to be made. Other loops carry out a move and a transfer. */
function actionOf({ cluster }: Round, instance: Instance, step: Step, goal: UnitText | undefined): readonly Write[] {
  const { unit, machine, hash, run } = instance
  if (step.kind === 'update')
    return hash === step.hash || goal === undefined ? [] : [giveText(instance, goal, cluster.machineTexts(unit.name))]
  if (step.kind === 'transfer') return []
  if (step.kind === 'move') {
    const hasLeft = machine !== undefined && machine !== step.machine
    return hasLeft && step.avoid !== undefined && unit.ended?.machine === step.machine
      ? [{ kind: 'forget-end', unit: unit.name }]
      : []
  }
  if (machine === undefined || machine !== step.machine || run === undefined || step.order === undefined) return []
  const { order } = step
  const isGiven = [run.order, cluster.order(unit.name, machine)].some((given = '') => given >= order)
  return isGiven ? [] : [{ kind: 'restart', unit: unit.name, machine, order }]
}

/** The write that gives one instance a text. */
export function giveText(
  { unit, machine }: Instance,
  after: UnitText,
  machineTexts: ReadonlyMap<string, string>,
): Write {
  if (!unit.requirements.global || machine === undefined)
    return { kind: 'text', unit: unit.name, before: unit.hash, after }
  const before = machineTexts.get(machine)
  return { kind: 'machine-text', unit: unit.name, machine, before, after: after.hash === unit.hash ? undefined : after }
}

/** The stored form has no empty lists but `steps`, and is absent if it would say nothing. */
function storedSteps(value: GroupSteps): GroupSteps | undefined {
  const { steps, waitsFor, spares, standIns, spareCreatedAtMs, recoveries } = value
  const more = { waitsFor, spares: nonEmpty(spares), standIns: nonEmpty(standIns), recoveries: nonEmpty(recoveries) }
  return steps.length === 0 && Object.values(more).every((value) => value === undefined)
    ? undefined
    : { steps, ...more, spareCreatedAtMs: more.spares && spareCreatedAtMs }
}

const nonEmpty = <Item>(items: readonly Item[] | undefined) => (items?.length === 0 ? undefined : items)

/** A step that goes on is the stored object itself. */
function isSame(one: GroupSteps | undefined, other: GroupSteps | undefined): boolean {
  if (one === undefined || other === undefined) return one === other
  const steps = new Set(one.steps)
  return (
    steps.size === other.steps.length &&
    other.steps.every((step) => steps.has(step)) &&
    summaryOf(one) === summaryOf(other)
  )
}

const summaryOf = ({ waitsFor, spares, standIns, recoveries }: GroupSteps): string =>
  factKey({ waitsFor, spares, standIns, recoveries })

/** Turns the units of a group, their reports and the leader's timers into instances, each with one phase. */
import type { FleetSettings } from '@cluster/unit-file/internal'
import type { UpdateFailure } from '../application.ts'
import type { InstanceFailure } from '../facts/failure.ts'
import type { Blocker, StepWait } from '../facts/wait.ts'
import type { Step } from '../steps.ts'
import { type InstanceTimer, idleTimer, isUp, nextInstanceTimer } from './instance-timer.ts'
import {
  isRegistered,
  type Observation,
  type ObservedMachine,
  type Placement,
  type Problem,
  type Run,
  type StoredUnit,
  stepsOf,
  storedUnits,
  type UnitText,
} from './observation.ts'
import {
  type Availability,
  blockerByPhase,
  budgetByPhase,
  failureByPhase,
  type Phase,
  phaseOf,
  type Report,
} from './phases.ts'
import { earliestAfter, type Round } from './round.ts'
import { stepKinds } from './step-kinds.ts'
import { isTemplate, mayStartSlowly, settingsOf } from './unit-text.ts'

/** A scheduled unit, or a global unit on one machine. */
export type Instance = Placement & {
  readonly settings: FleetSettings
  readonly run: Run | undefined
  readonly step: Step | undefined
  readonly phase: Phase
  /** How it counts in a budget. This follows from `phase`. */
  readonly availability: Availability
  /** Its machine is cleared for a reboot, which is a step in place. */
  readonly isRebooting: boolean
  /** Whether the run has the registry's text, and is the result of the instance's step. */
  readonly isCurrent: boolean
  /** The agent could not fetch or reload what the text needs. An old process goes on. */
  readonly isStuck: boolean
  /** Why `Recover=` applies to it: systemd has given it up or skipped it, or a deadline is over. */
  readonly failing: (UpdateFailure & { readonly sinceMs: number }) | undefined
  /** Why it would fail an update: it is `failing`, or one of the reasons that count only in an update. */
  readonly failure: UpdateFailure | undefined
  readonly timer: InstanceTimer
  /** When time alone changes one of the above. */
  readonly changesAtMs: number
}

type ObserveOptions = {
  /** Identifies the application's update, from whose beginning exits are counted. */
  readonly update?: string | undefined
  /** Whether a failure would fail an update. A timeout then counts only once the machine is known to have outlived it. */
  readonly isUpdating?: boolean | undefined
  /** The text whose settings apply to all instances. Default: each instance's own. */
  readonly text?: UnitText | undefined
}

/** This many crashes fail an instance in an update, and a revision. */
export const exitsMax = 3
const fetchTimeoutMs = 3_600_000

/** The key of the instance that takes a step. */
const keyOfStep = (cluster: Observation, { unit, machine }: Step): string =>
  cluster.unit(unit)?.requirements.global ? `${unit}/${machine}` : unit

/**
 * The order in which instances take their steps. Broken instances come first, and need no budget. Instances without a
 * state come last, because their step cannot end until they report again.
 */
const turns: Readonly<Record<Availability, number>> = {
  stopped: 0,
  unplaced: 0,
  unready: 0,
  ready: 1,
  unknown: 2,
  lost: 2,
}

/** Sorts instances by their availability into the order in which they take steps. */
export const compareByAvailability = (one: Instance, other: Instance): number =>
  turns[one.availability] - turns[other.availability]

/** Whether a step on the instance takes no capacity away, and so needs no budget. */
export const isDown = ({ availability }: Instance): boolean => turns[availability] < turns.ready

export const isStopped = ({ availability }: Instance): boolean => availability === 'stopped'

export const hasPassed = ({ phase }: Instance): boolean => phase === 'passed'

/** Whether the instance is meant to run, and has not passed. */
export const hasYetToPass = (instance: Instance): boolean => !isStopped(instance) && !hasPassed(instance)

/** The instances of a group with their next timers, by name and machine. Nothing is stored: see `keepTimers`. */
export function observeInstances(round: Round, group: string, options: ObserveOptions = {}): readonly Instance[] {
  const { cluster } = round
  const steps = new Map(stepsOf(cluster, group).map((step) => [keyOfStep(cluster, step), step]))
  // Shorter names first, so that web@2 comes before web@10.
  const names = [...cluster.unitsOf(group)].sort().sort((one, other) => one.length - other.length)
  return storedUnits(cluster, names)
    .filter(({ name }) => !isTemplate(name))
    .flatMap((unit) => placementsOf(cluster, unit))
    .map((placement) => observeInstance(round, group, placement, steps.get(placement.key), options))
}

function placementsOf(cluster: Observation, unit: StoredUnit): readonly Placement[] {
  const { name, hash, machine } = unit
  if (unit.requirements.global) {
    const texts = cluster.machineTexts(name)
    return cluster
      .machinesOf(unit)
      .map((id) => ({ key: `${name}/${id}`, unit, place: 'global', machine: id, hash: texts.get(id) ?? hash }))
  }
  if (machine === undefined) return [{ key: name, unit, place: 'none', machine, hash }]
  return [{ key: name, unit, place: 'scheduled', machine, hash }]
}

/** Keeps the instances' timers for the next round. */
export function keepTimers({ timers }: Round, group: string, instances: readonly Instance[]): void {
  const kept = new Map(instances.filter(({ timer }) => timer !== idleTimer).map(({ key, timer }) => [key, timer]))
  if (kept.size === 0) timers.delete(group)
  else timers.set(group, kept)
}

function observeInstance(
  round: Round,
  group: string,
  placement: Placement,
  step: Step | undefined,
  { update, isUpdating, text = placement.unit }: ObserveOptions,
): Instance {
  const { cluster, nowMs } = round
  const { key, unit, machine, hash } = placement
  const settings = settingsOf(text)
  const report = readReport(cluster, placement, text)
  const { run, pending, isFetching, isRebooting } = report
  const hasText = run?.hash === hash && !run.isOutdated
  const isCurrent = hasText && (step === undefined || stepKinds[step.kind].isResult(step, placement, run))

  const failsOn = failureByPhase[phaseOf(report)]
  const timer =
    failsOn === 'on-refusal'
      ? idleTimer
      : nextInstanceTimer(round.timers.get(group)?.get(key) ?? idleTimer, {
          attempt: `${hash} ${machine} ${run?.order}`,
          step: step && `${step.kind} ${step[stepKinds[step.kind].identifiedBy]}`,
          update,
          run,
          isCurrent,
          isFetching,
          hasDeadline: failsOn === 'on-timeout',
          minReadyMs: settings.minReadyMs,
          nowMs,
        })
  const problem = pending?.problem ?? timer.problem
  const graceMs = isUpdating && run !== undefined ? cluster.lossDelayMs() : 0
  const found = failingOf(placement, timer, { settings, problem, nowMs, graceMs })
  const isReady = timer.readySinceMs <= nowMs
  const phase = phaseOf(report, { isReady, hasPassed: timer.hasPassed, failure: found?.reason.kind })

  const isExcused = found?.reason.kind === 'ready-timeout' && failureByPhase[phase] !== 'on-timeout'
  const failing = isExcused ? undefined : found
  const mayFail = failsOn !== 'on-refusal' || pending?.isRefused
  const hasQuit = isCurrent && isServerThatQuit(unit, run, settings)
  const faults = { failing, problem, unprepared: pending?.problem, hasQuit }
  return {
    ...placement,
    settings,
    run,
    step,
    phase,
    availability: availabilityOf(phase, run, timer),
    isRebooting,
    isCurrent,
    isStuck: pending?.problem !== undefined,
    failing,
    failure: mayFail ? failureInUpdate(placement, timer, faults) : undefined,
    timer,
    changesAtMs: earliestAfter(nowMs, [
      timer.hasPassed ? nowMs : timer.readySinceMs + settings.minReadyMs,
      timer.notPassedSinceMs + settings.readyTimeoutMs + graceMs,
      timer.fetchingSinceMs + fetchTimeoutMs,
    ]),
  }
}

/** `pending`: the agent's preparation of the instance's text. */
function readReport(
  cluster: Observation,
  { unit, place, machine, hash }: Placement,
  text: UnitText,
): Report & Pick<Run, 'pending'> {
  const host = machine ?? cluster.home(unit.name)
  const { status, isRebooting = false }: Partial<ObservedMachine> = host === undefined ? {} : cluster.machine(host)
  const run = machine !== undefined && isRegistered(status) ? cluster.run(unit.name, machine) : undefined
  const pending = run?.pending?.hash === hash ? run.pending : undefined
  return {
    unit,
    place,
    machineStatus: status,
    isRebooting,
    run,
    pending,
    isFetching: pending !== undefined && pending.problem === undefined,
    mayStartSlowly: () => [text, ...restartedWith(cluster, unit.name, machine)].some(mayStartSlowly),
  }
}

function availabilityOf(phase: Phase, run: Run | undefined, timer: InstanceTimer): Availability {
  const availability = budgetByPhase[phase]
  if (availability !== 'by-health') return availability
  // A process in a restart loop is up between two crashes, but no step can rely on it.
  return isUp(run) && timer.restarts.sincePass < exitsMax ? 'ready' : 'unready'
}

const isServerThatQuit = (unit: StoredUnit, run: Run, { healthCheck }: FleetSettings): boolean =>
  run.status === 'succeeded' && healthCheck !== undefined && unit.ended !== undefined

/** The other units that systemd restarts with this one. */
export function restartedWith(cluster: Observation, unit: string, machine: string | undefined): readonly StoredUnit[] {
  if (machine === undefined) return []
  const found = new Set([unit])
  for (const name of found) {
    for (const dependent of cluster.dependentsOf(name)) {
      const other = cluster.unit(dependent)
      if (other?.requirements.global === true || other?.machine === machine) found.add(dependent)
    }
  }
  return storedUnits(cluster, [...found].slice(1))
}

type Deadlines = Pick<Instance, 'settings'> & {
  readonly problem: Problem | undefined
  readonly nowMs: number
  /** How long after `ReadyTimeoutSec=` the instance's machine may yet turn out to be lost. */
  readonly graceMs: number
}

function failingOf(
  placement: Placement,
  { failedSinceMs, notPassedSinceMs, readySinceMs, fetchingSinceMs, invokedAtMs }: InstanceTimer,
  { settings, problem, nowMs, graceMs }: Deadlines,
): Instance['failing'] {
  if (nowMs >= failedSinceMs) return { ...failureOf(placement, { kind: 'failed' }, problem), sinceMs: failedSinceMs }
  const fetchDeadlineMs = fetchingSinceMs + fetchTimeoutMs
  if (nowMs >= fetchDeadlineMs) return { ...failureOf(placement, { kind: 'fetch-timeout' }), sinceMs: fetchDeadlineMs }
  const deadlineMs = notPassedSinceMs + settings.readyTimeoutMs
  // A run that became ready in time may complete its `MinReadySec=`.
  if (readySinceMs <= deadlineMs) return undefined
  // A run that becomes ready too late shows that its machine was alive at the deadline.
  const hasOutlivedDeadline = readySinceMs <= nowMs && invokedAtMs <= deadlineMs
  if (nowMs < deadlineMs + graceMs && !hasOutlivedDeadline) return undefined
  const kind = placement.place === 'none' ? 'unplaced' : 'ready-timeout'
  return { ...failureOf(placement, { kind, timeoutMs: settings.readyTimeoutMs }, problem), sinceMs: deadlineMs }
}

type Faults = Pick<Instance, 'failing'> & {
  readonly problem: Problem | undefined
  /** Why the agent could not prepare the instance's text. */
  readonly unprepared: Problem | undefined
  readonly hasQuit: boolean
}

/** An update is stricter than `Recover=`. The first fault here is the one that the operator is told. */
function failureInUpdate(
  placement: Placement,
  { restarts }: InstanceTimer,
  { failing, problem, unprepared, hasQuit }: Faults,
): UpdateFailure | undefined {
  if (unprepared !== undefined) return failureOf(placement, { kind: 'not-prepared' }, unprepared)
  if (failing !== undefined) {
    const { sinceMs: _, ...failure } = failing
    return failure
  }
  if (restarts.sinceUpdate >= exitsMax) return failureOf(placement, { kind: 'exits', count: exitsMax }, problem)
  return hasQuit ? failureOf(placement, { kind: 'quit' }) : undefined
}

/** The failure of an instance in its stored form, with what the agent has reported about it. */
export const failureOf = ({ unit, machine }: Placement, reason: InstanceFailure, problem?: Problem): UpdateFailure => ({
  unit: unit.name,
  machine,
  reason: { ...reason, ...(problem && { detail: problem.text, line: problem.line }) },
  log: problem?.log,
  invocation: problem?.invocation,
})

/** Why an instance is not available, or has not passed. */
export function asBlocker({ cluster }: Round, instance: Instance): Blocker {
  const { unit, machine = cluster.home(unit.name) } = instance
  return { unit: unit.name, machine, isGlobal: unit.requirements.global || undefined, state: blockerState(instance) }
}

function blockerState({ phase, availability, run, isRebooting }: Instance): Blocker['state'] {
  if (isRebooting) return 'rebooting'
  if (availability !== 'ready') return blockerByPhase[phase].state
  return run?.isRestarting ? 'unready' : 'not-passed'
}

/** The wait for an instance to pass. */
export const waitForInstance = (round: Round, instance: Instance): StepWait => ({
  kind: 'instance',
  blocker: asBlocker(round, instance),
})

/** The instances of a group as the planner sees them: available or not, passed or not, failing or not. */
import type { FleetSettings } from '@cluster/unit-file/internal'
import { mayBeSkipped } from '@cluster/unit-file/internal'
import type { InstanceFailure } from '../facts/failure.ts'
import type { Blocker, StepWait } from '../facts/wait.ts'
import type { Step } from '../steps.ts'
import { type InstanceTimer, nextInstanceTimer } from './instance-timer.ts'
import type { Observation, ObservedMachine, Problem, Run, StoredUnit } from './observation.ts'
import { earliestAfter, type Round } from './round.ts'
import { settingsOf } from './unit-text.ts'

/**
 * `unknown` and `lost` instances count against the budget, but may still serve, so their steps are never free. `stopped`
 * instances do not count at all.
 */
type Availability = 'ready' | 'unready' | 'unplaced' | 'unknown' | 'lost' | 'stopped'

/** A failure with the run that has failed, and its last log lines. */
type Failure = { readonly reason: InstanceFailure } & Pick<Problem, 'log' | 'invocation'>

/** A scheduled unit, or a global unit on one machine. */
export type Instance = {
  readonly key: string
  readonly unit: StoredUnit
  readonly machine: string | undefined
  /** The hash of the text that the registry gives it. */
  readonly hash: string
  readonly settings: FleetSettings
  readonly run: Run | undefined
  readonly step: Step | undefined
  readonly availability: Availability
  /** Its machine is cleared for a reboot, which is a step in place. */
  readonly isRebooting: boolean
  /** Whether the run has the registry's text, and is the result of the instance's step. */
  readonly isCurrent: boolean
  /** The agent could not fetch or reload what the text needs. An old process goes on. */
  readonly isStuck: boolean
  /** It is a oneshot in its run, which only its own `TimeoutStartSec=` limits. */
  readonly isJobRunning: boolean
  readonly hasPassed: boolean
  /** It has not passed within `ReadyTimeoutSec=`, but must not be killed for that. It is reported, and is not `failing`. */
  readonly isOverdue: boolean
  /** Set if systemd has given it up or skipped it, or it has not passed within `ReadyTimeoutSec=`. */
  readonly failing: (Failure & { readonly sinceMs: number }) | undefined
  /** Why it would fail an update: it is `failing`, or one of the reasons that count only in an update. */
  readonly failure: Failure | undefined
  readonly timer: InstanceTimer | undefined
  /** When time alone changes one of the above. */
  readonly changesAtMs: number
}

type ObserveOptions = {
  /** Identifies the application's update, from whose beginning exits are counted. */
  readonly update?: string | undefined
  /** Whether a failure would fail an update. A timeout then counts only once the machine is known to have outlived it. */
  readonly isUpdating?: boolean | undefined
  /** The settings for all instances. Default: those of each instance's own text. */
  readonly settings?: FleetSettings | undefined
}

/** This many crashes fail an instance in an update, and a revision. */
export const exitsMax = 3
const fetchTimeoutMs = 3_600_000

/** Identifies an instance within the cluster. */
const instanceKey = ({ name, requirements }: StoredUnit, machine: string | undefined): string =>
  requirements.global ? `${name}/${machine}` : name

/** Whether a step on the instance takes no capacity away, and so needs no budget. */
export const isDown = ({ availability }: Instance): boolean =>
  availability === 'unready' || availability === 'unplaced' || availability === 'stopped'

/** The instances of a group with their next timers, by name and machine. Nothing is stored: see `keepTimers`. */
export function observeInstances(round: Round, group: string, options: ObserveOptions = {}): readonly Instance[] {
  const { cluster } = round
  const steps = new Map<string, Step>()
  for (const step of cluster.steps(group)?.steps ?? []) {
    const unit = cluster.unit(step.unit)
    if (unit !== undefined) steps.set(instanceKey(unit, step.machine), step)
  }
  const names = [...cluster.unitsOf(group)].sort((one, other) => one.length - other.length || (one < other ? -1 : 1))
  return names.flatMap((name) => {
    const unit = cluster.unit(name)
    if (unit === undefined || (name === group && group.includes('@'))) return []
    const machines = unit.requirements.global ? cluster.machinesOf(unit) : [unit.machine]
    return machines.map((machine) =>
      observeInstance(round, group, unit, machine, steps.get(instanceKey(unit, machine)), options),
    )
  })
}

/** Keeps the instances' timers for the next round. */
export function keepTimers({ timers }: Round, group: string, instances: readonly Instance[]): void {
  const kept = new Map<string, InstanceTimer>()
  for (const { key, timer } of instances) if (timer !== undefined) kept.set(key, timer)
  if (kept.size === 0) timers.delete(group)
  else timers.set(group, kept)
}

function observeInstance(
  round: Round,
  group: string,
  unit: StoredUnit,
  machine: string | undefined,
  step: Step | undefined,
  { update, isUpdating, settings = settingsOf(unit) }: ObserveOptions,
): Instance {
  const { cluster, nowMs } = round
  const key = instanceKey(unit, machine)
  const hash = (unit.requirements.global ? cluster.machineTexts(unit.name).get(machine ?? '') : undefined) ?? unit.hash
  const place = machine ?? cluster.home(unit.name)
  const { status, isRebooting = false } = place === undefined ? {} : cluster.machine(place)
  const isListed = status !== 'lost' && status !== 'missing'
  const run = machine !== undefined && isListed ? cluster.run(unit.name, machine) : undefined
  const isCurrent =
    run?.hash === hash && run.isOutdated !== true && (step === undefined || isResultOf(step, unit, machine, hash, run))
  const pending = run?.pending?.hash === hash ? run.pending : undefined
  const isJobRunning = unit.settings?.isOneshot === true && run?.isExecuting === true
  const untimed = untimedAvailability(unit, status, run, isRebooting)
  const timer =
    untimed === undefined
      ? nextInstanceTimer(round.timers.get(group)?.get(key), {
          attempt: `${hash} ${machine} ${run?.order}`,
          step: step && `${step.kind} ${step.hash ?? step.order ?? step.machine}`,
          update,
          run,
          isCurrent,
          isFetching: pending !== undefined && pending.problem === undefined,
          isJobRunning,
          minReadyMs: settings.minReadyMs,
          nowMs,
        })
      : undefined
  const hasPassed = timer?.readySinceMs !== undefined && timer.notPassedSinceMs === undefined
  const problem = run && (pending?.problem ?? timer?.problem)
  const graceMs = isUpdating && run !== undefined ? cluster.lossDelayMs() : 0
  const found = timer && failingOf(timer, settings, problem, { nowMs, graceMs, isPlaced: run !== undefined })
  const isOverdue =
    found?.reason.kind === 'ready-timeout' &&
    run?.isAlive === true &&
    [settings, ...restartedWith(cluster, unit.name, machine).map(settingsOf)].some(mayStartSlowly)
  const failing = isOverdue ? undefined : found
  const { now = 0, atPass = 0, atUpdate = 0 } = timer?.restarts ?? {}
  const isReady = (run?.status === 'ready' || run?.status === 'succeeded') && now - atPass < exitsMax
  const hasQuit =
    isCurrent && run?.status === 'succeeded' && settings.healthCheck !== undefined && unit.ended !== undefined
  return {
    key,
    unit,
    machine,
    hash,
    settings,
    run,
    step,
    availability: untimed ?? (run === undefined ? 'unplaced' : isReady ? 'ready' : 'unready'),
    isRebooting,
    isCurrent,
    isStuck: pending?.problem !== undefined,
    isJobRunning,
    hasPassed,
    isOverdue,
    failing,
    failure:
      (timer ?? pending?.isRefused) &&
      ((pending?.problem && withProblem({ kind: 'not-prepared' }, pending.problem)) ??
        failing ??
        (now - atUpdate >= exitsMax ? withProblem({ kind: 'exits', count: exitsMax }, problem) : undefined) ??
        (hasQuit ? { reason: { kind: 'quit' } } : undefined)),
    timer,
    changesAtMs: earliestAfter(nowMs, [
      plus(hasPassed ? undefined : timer?.readySinceMs, settings.minReadyMs),
      plus(timer?.notPassedSinceMs, settings.readyTimeoutMs + graceMs),
      plus(timer?.fetchingSinceMs, fetchTimeoutMs),
    ]),
  }
}

/** A unit with data may replay a log for any length of time, and a restart would begin the replay again. */
const mayStartSlowly = ({ recover, sticky, autoRollback }: FleetSettings): boolean =>
  recover === 'on-failure' || (recover === 'no' && sticky === true && !autoRollback)

/** The other units that systemd restarts with this one. */
export function restartedWith(cluster: Observation, unit: string, machine: string | undefined): readonly StoredUnit[] {
  const found = new Set([unit])
  for (const name of found) {
    for (const dependent of cluster.dependentsOf(name)) {
      const other = cluster.unit(dependent)
      if (machine !== undefined && (other?.requirements.global === true || other?.machine === machine))
        found.add(dependent)
    }
  }
  return [...found].slice(1).flatMap((name) => cluster.unit(name) ?? [])
}

/** The availability of an instance for which no deadline runs, because it is not meant to run or there is no data. */
function untimedAvailability(
  unit: StoredUnit,
  status: ObservedMachine['status'] | undefined,
  run: Run | undefined,
  isRebooting: boolean,
): Availability | undefined {
  // A shutdown stops a unit as an operator does, but that must not free its share of the budget.
  if (isRebooting && unit.targetState === 'launched' && run?.status === 'stopped') return 'unknown'
  if (unit.targetState !== 'launched' || run?.status === 'stopped') return 'stopped'
  if (run?.status === 'skipped' && mayBeSkipped(unit.options, unit.requirements.global)) return 'stopped'
  if (status === 'lost') return 'lost'
  const hasMachine = unit.requirements.global || unit.machine !== undefined
  return status === 'missing' || (hasMachine && run === undefined) ? 'unknown' : undefined
}

/** Whether the step's action has reached the agent, so that the run is no longer the one from before the step. */
function isResultOf(step: Step, unit: StoredUnit, machine: string | undefined, hash: string, run: Run): boolean {
  if (step.kind === 'update') return step.hash === hash
  if (step.kind === 'transfer') return true
  if (step.kind === 'restart') return step.machine !== machine || (run.order ?? '') >= (step.order ?? '')
  // After a recovery, the new machine first reports the end of the run on the old one.
  const hasTried = run.invocation !== undefined || run.status === 'skipped'
  const isInheritedEnd = step.avoid !== undefined && (unit.ended?.machine === step.machine || !hasTried)
  return step.machine !== machine && !isInheritedEnd
}

function failingOf(
  timer: InstanceTimer,
  settings: FleetSettings,
  problem: Problem | undefined,
  { nowMs, graceMs, isPlaced }: { readonly nowMs: number; readonly graceMs: number; readonly isPlaced: boolean },
): Instance['failing'] {
  const { failedSinceMs, notPassedSinceMs, readySinceMs, fetchingSinceMs, invokedAtMs } = timer
  if (failedSinceMs !== undefined) return { ...withProblem({ kind: 'failed' }, problem), sinceMs: failedSinceMs }
  const fetchDeadlineMs = plus(fetchingSinceMs, fetchTimeoutMs)
  if (nowMs >= fetchDeadlineMs) return { reason: { kind: 'fetch-timeout' }, sinceMs: fetchDeadlineMs }
  const deadlineMs = plus(notPassedSinceMs, settings.readyTimeoutMs)
  // A run that became ready in time may complete its `MinReadySec=`.
  if (readySinceMs !== undefined && readySinceMs <= deadlineMs) return undefined
  // A run that becomes ready too late shows that its machine was alive at the deadline.
  const hasOutlivedDeadline = readySinceMs !== undefined && invokedAtMs <= deadlineMs
  if (nowMs < deadlineMs + graceMs && !hasOutlivedDeadline) return undefined
  const kind = isPlaced ? 'ready-timeout' : 'unplaced'
  return { ...withProblem({ kind, timeoutMs: settings.readyTimeoutMs }, problem), sinceMs: deadlineMs }
}

const plus = (atMs: number | undefined, ms: number): number => (atMs ?? Number.POSITIVE_INFINITY) + ms

/** A failure with what the agent has reported about it. */
export const withProblem = (reason: InstanceFailure, problem: Problem | undefined): Failure => ({
  reason: { ...reason, ...(problem && { detail: problem.text, line: problem.line }) },
  log: problem?.log,
  invocation: problem?.invocation,
})

/** Why an instance is not available, or has not passed. */
export function asBlocker(
  { cluster }: Round,
  { unit, machine, availability, run, isRebooting, isOverdue, isJobRunning }: Instance,
): Blocker {
  const isGlobal = unit.requirements.global || undefined
  const instance = { unit: unit.name, machine: machine ?? cluster.home(unit.name), isGlobal }
  if (isRebooting) return { ...instance, state: 'rebooting' }
  if (isJobRunning) return { ...instance, state: 'running' }
  if (isOverdue && availability === 'unready') return { ...instance, state: 'overdue' }
  if (availability === 'unready' && run?.status === 'held')
    return { ...instance, state: run.isPaused ? 'paused' : 'held' }
  if (availability === 'ready' && run?.isRestarting) return { ...instance, state: 'unready' }
  return { ...instance, state: availability === 'ready' ? 'not-passed' : availability }
}

/** The wait for an instance to pass. */
export const waitForInstance = (round: Round, instance: Instance): StepWait => ({
  kind: 'instance',
  blocker: asBlocker(round, instance),
})

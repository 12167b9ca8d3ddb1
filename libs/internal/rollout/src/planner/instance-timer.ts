/**
 * The leader's timers for one instance. They are not stored: they begin again under a new leader, after an outage, and
 * whenever the instance's state is missing, so that missing data never fails an instance.
 */
import type { Problem, Run } from './observation.ts'

/** systemd's count of restarts: as last seen, when the instance had last passed, and when the update began. */
type Restarts = { readonly now: number; readonly atPass: number; readonly atUpdate: number }

export type InstanceTimer = {
  /** The text, machine and order that the times are about. */
  readonly attempt: string
  readonly step: string | undefined
  /** Since when `ReadyTimeoutSec=` counts. Absent while the instance has passed, and in the phases in which it does not count. */
  readonly notPassedSinceMs: number | undefined
  /** Since when this invocation has been ready with the right text. */
  readonly readySinceMs: number | undefined
  readonly fetchingSinceMs: number | undefined
  readonly failedSinceMs: number | undefined
  readonly invocation: string | undefined
  /** When this invocation was first seen. */
  readonly invokedAtMs: number
  /** How long the invocation before this one was seen. */
  readonly previousRunMs: number | undefined
  /** systemd's count of restarts when the instance first passed. */
  readonly restartsAtFirstPass: number | undefined
  readonly restarts: Restarts | undefined
  /** When the count of restarts last rose. */
  readonly restartedAtMs: number | undefined
  readonly update: string | undefined
  /** The last known problem. systemd forgets it when it begins the next run. */
  readonly problem: Problem | undefined
}

export type TimerInput = {
  readonly attempt: string
  /** Identifies the instance's step. A new step begins the times again; the end of a step does not. */
  readonly step: string | undefined
  /** Identifies the application's update. */
  readonly update: string | undefined
  /** Absent if the instance has no machine. */
  readonly run: Run | undefined
  /** Whether the run has the right text, and is the result of the instance's step. */
  readonly isCurrent: boolean
  readonly isFetching: boolean
  /** Whether `ReadyTimeoutSec=` counts in the instance's phase. */
  readonly hasDeadline: boolean
  readonly minReadyMs: number
  readonly nowMs: number
}

/** Whether systemd will not start the run again by itself. An instance that may be skipped has no timer. */
export const isGivenUp = (run: Run | undefined): boolean => run?.status === 'failed' || run?.status === 'skipped'

/** Whether the run serves, or has ended with success. */
export const isUp = (run: Run | undefined): boolean => run?.status === 'ready' || run?.status === 'succeeded'

/** The time at which a period ends; `Infinity` if the period has not begun. */
export const endOf = (sinceMs: number | undefined, lengthMs: number): number =>
  (sinceMs ?? Number.POSITIVE_INFINITY) + lengthMs

/** The counts of restarts. All are 0 until the current run is reported. */
export const restartsOf = (timer: InstanceTimer | undefined): Restarts =>
  timer?.restarts ?? { now: 0, atPass: 0, atUpdate: 0 }

/** The timer after one more observation. */
export function nextInstanceTimer(last: InstanceTimer | undefined, input: TimerInput): InstanceTimer {
  const { attempt, step, update, run, isCurrent, isFetching, hasDeadline, minReadyMs, nowMs } = input
  const isNewStep = step !== undefined && step !== last?.step
  const before = last?.attempt === attempt && !isNewStep ? last : undefined
  const current = isCurrent && !run?.isStopping ? run : undefined
  const sameRun = before?.invocation === current?.invocation ? before : undefined
  const since = (holds: boolean, sinceMs: number | undefined) => (holds ? (sinceMs ?? nowMs) : undefined)

  const readySinceMs = since(isUp(current), sameRun?.readySinceMs)
  const hasPassed = current?.status === 'succeeded' || nowMs >= endOf(readySinceMs, minReadyMs)
  const { restarts, restartedAtMs } =
    current === undefined ? { ...before } : countRestarts(before, current.restarts, hasPassed, input)
  return {
    attempt,
    step,
    update,
    notPassedSinceMs: since(hasDeadline && !hasPassed, before?.notPassedSinceMs),
    readySinceMs,
    fetchingSinceMs: since(isFetching, before?.fetchingSinceMs),
    failedSinceMs: since(isGivenUp(current), before?.failedSinceMs),
    invocation: current?.invocation,
    invokedAtMs: sameRun?.invokedAtMs ?? nowMs,
    previousRunMs: sameRun === undefined && before?.invocation ? nowMs - before.invokedAtMs : before?.previousRunMs,
    restartsAtFirstPass: before?.restartsAtFirstPass ?? (hasPassed ? current?.restarts : undefined),
    restarts,
    restartedAtMs,
    problem: hasPassed ? undefined : betterProblem(before?.problem, current?.problem),
  }
}

function countRestarts(before: InstanceTimer | undefined, now: number, hasPassed: boolean, input: TimerInput) {
  // systemd resets its count when a unit is started anew.
  const last = before?.restarts
  const counted = last !== undefined && last.now <= now ? last : { now, atPass: now, atUpdate: now }
  const atPass = hasPassed ? now : counted.atPass
  const atUpdate = before?.update === input.update ? counted.atUpdate : now
  return { restarts: { now, atPass, atUpdate }, restartedAtMs: now > counted.now ? input.nowMs : before?.restartedAtMs }
}

/** The check of a process that has just crashed says "connection refused", which must not hide the crash and its log. */
const betterProblem = (before: Problem | undefined, now: Problem | undefined): Problem | undefined =>
  now === undefined || (!isCrash(now) && isCrash(before)) ? before : now

const isCrash = (problem: Problem | undefined): boolean => (problem?.log ?? problem?.invocation) !== undefined

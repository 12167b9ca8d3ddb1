/**
 * The leader's timers for one instance. They are not stored: they begin again under a new leader, after an outage, and
 * whenever the instance's state is missing, so that missing data never fails an instance.
 */
import type { Problem, Run } from './observation.ts'

export type InstanceTimer = {
  /** The text, machine and order that the times are about. */
  readonly attempt: string
  readonly step: string | undefined
  /** Since when `ReadyTimeoutSec=` counts. Absent while the instance has passed, is held, fetches, runs as a oneshot or stops its old process. */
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
  /** systemd's count of restarts: as last seen, when the instance had last passed, and when the update began. */
  readonly restarts: { readonly now: number; readonly atPass: number; readonly atUpdate: number } | undefined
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
  readonly isJobRunning: boolean
  readonly minReadyMs: number
  readonly nowMs: number
}

/** Whether systemd will not start the run again by itself. An instance that may be skipped has no timer. */
export const isGivenUp = (run: Run | undefined): boolean => run?.status === 'failed' || run?.status === 'skipped'

/** The timer after one more observation. */
export function nextInstanceTimer(last: InstanceTimer | undefined, input: TimerInput): InstanceTimer {
  const { attempt, step, update, run, isCurrent, isFetching, minReadyMs, nowMs } = input
  const before = last?.attempt === attempt && (step === undefined || step === last.step) ? last : undefined
  const current = isCurrent && !run?.isStopping ? run : undefined
  const isReady = current?.status === 'ready' || current?.status === 'succeeded'
  const sameRun = before?.invocation === current?.invocation ? before : undefined
  const readySinceMs = isReady ? (sameRun?.readySinceMs ?? nowMs) : undefined
  const hasPassed =
    current?.status === 'succeeded' || (readySinceMs !== undefined && nowMs >= readySinceMs + minReadyMs)
  const count = current?.restarts
  const counted =
    count !== undefined && before?.restarts !== undefined && before.restarts.now <= count ? before.restarts : undefined
  return {
    attempt,
    step,
    notPassedSinceMs:
      hasPassed || isFetching || input.isJobRunning || run?.status === 'held' || run?.isHeld || run?.isStopping
        ? undefined
        : (before?.notPassedSinceMs ?? nowMs),
    readySinceMs,
    fetchingSinceMs: isFetching ? (before?.fetchingSinceMs ?? nowMs) : undefined,
    failedSinceMs: isGivenUp(current) ? (before?.failedSinceMs ?? nowMs) : undefined,
    invocation: current?.invocation,
    invokedAtMs: sameRun?.invokedAtMs ?? nowMs,
    previousRunMs: sameRun === undefined && before?.invocation ? nowMs - before.invokedAtMs : before?.previousRunMs,
    restartsAtFirstPass: before?.restartsAtFirstPass ?? (hasPassed ? count : undefined),
    restarts:
      count === undefined
        ? before?.restarts
        : {
            now: count,
            atPass: hasPassed ? count : (counted?.atPass ?? count),
            atUpdate: before?.update === update ? (counted?.atUpdate ?? count) : count,
          },
    restartedAtMs: counted !== undefined && counted.now !== count ? nowMs : before?.restartedAtMs,
    update,
    problem: hasPassed ? undefined : betterProblem(before?.problem, current?.problem),
  }
}

/** The check of a process that has just crashed says "connection refused", which must not hide the crash and its log. */
const betterProblem = (before: Problem | undefined, now: Problem | undefined): Problem | undefined =>
  now === undefined || (!isCrash(now) && isCrash(before)) ? before : now

const isCrash = (problem: Problem | undefined): boolean => (problem?.log ?? problem?.invocation) !== undefined

/**
 * A model of systemd's job queue: it propagates a start, stop or restart to dependent units, orders the jobs and
 * records their results. The caller starts and stops the units and reports their state changes.
 */

import { dependencyFailedMessage } from '../diagnose/job-problem.ts'
import { SystemdError } from '../errors.ts'
import { classifyActiveState, hasEnded } from '../states.ts'
import type { JobKind, StoppedRequirement, UnitJob } from '../unit-manager.ts'
import {
  type Job,
  type JobPhase,
  planStart,
  planStop,
  readyJobs,
  type UnitGraph,
  unitsBoundTo,
  unitsRequiring,
} from './transaction.ts'

/** The callbacks through which the queue inspects and controls units. */
export type JobQueueCallbacks = {
  readonly graph: () => UnitGraph
  /** Returns `inactive` for an unknown unit. */
  readonly activeStateOf: (name: string) => string
  /** The load error that prevents a known unit from starting, if any. */
  readonly problemOf: (name: string) => string | undefined
  /** Starts or stops the unit. The implementation reports the outcome with `changed` or `finish`, now or later. */
  readonly begin: (name: string, phase: JobPhase) => void
  /** Called when a job completes. `why` explains a failure that the unit's state does not show. */
  readonly onFinished: (name: string, result: string, why: string | undefined) => void
}

/** A unit went from one ActiveState to another. */
export type ActiveStateChange = {
  readonly was: string
  readonly is: string
  /** Whether the invocation that just ended failed. */
  readonly hasFailed: boolean
}

export type JobQueue = {
  /**
   * Enqueues a job that a client of the manager requested.
   *
   * @throws SystemdError `systemd/refused` if the transaction is rejected; no job is queued then
   */
  readonly ask: (name: string, kind: JobKind) => void
  /** Enqueues a start triggered by another unit, such as a timer or `OnFailure=`. Throws like `ask`. */
  readonly pull: (name: string) => void
  /** Handles a restart by `Restart=`: running units that depend on this one are restarted too. */
  readonly autoRestart: (name: string) => void
  readonly changed: (name: string, change: ActiveStateChange) => void
  /** Completes a job without a state change of its unit, as after an unmet condition. */
  readonly finish: (name: string, result: string, why?: string) => void
  /** The unit's pending or running job. Compare by identity to detect that a job was replaced. */
  readonly of: (name: string) => Job | undefined
  /** The last job requested through `ask`, with its result. */
  readonly lastRequested: (name: string) => UnitJob | undefined
  /** Why the last requested job failed, if the unit's state does not show it. */
  readonly failureReasonOf: (name: string) => string | undefined
  /** As `UnitManager.findStoppedRequirements`. */
  readonly findStoppedRequirements: (name: string, requirements: readonly string[]) => readonly StoppedRequirement[]
  readonly forget: (name: string) => void
}

type RequestedJob = { readonly job: UnitJob; readonly why?: string | undefined }

/** Whether a start job with this result counts as failed, which also fails the starts of units that require it. */
const isFailure = (result: string): boolean => result !== 'done' && result !== 'skipped' && result !== 'canceled'

export function createJobQueue(target: JobQueueCallbacks): JobQueue {
  const jobs = new Map<string, Job>()
  const requested = new Map<string, RequestedJob>()

  /** For each unit, the units of the transaction that last stopped it. Its next start clears the entry. */
  const stoppedWith = new Map<string, readonly string[]>()

  const activity = (name: string) => classifyActiveState(target.activeStateOf(name))
  const isUp = (name: string): boolean => /^(?:running|starting)$/.test(activity(name))
  const isUpOrQueued = (name: string): boolean => isUp(name) || jobs.get(name)?.phase === 'start'

  function queue(name: string, kind: JobKind): void {
    const job = jobs.get(name)
    const isStopOnly = job?.phase === 'stop' && !job.startsAgain
    if (job !== undefined && isStopOnly === (kind === 'stop')) {
      // Merge the request into the unit's pending job, which has the same goal; only a restart replaces a start.
      if (kind !== 'restart' || job.phase === 'stop') return
    } else if (job !== undefined) finish(name, 'canceled')
    const goesDown = kind !== 'start' && (kind === 'stop' || !hasEnded(target.activeStateOf(name)))
    jobs.set(name, {
      phase: goesDown ? 'stop' : 'start',
      isRunning: false,
      startsAgain: goesDown && kind === 'restart',
    })
  }

  /** @param boundTo the unit whose end is the cause of this stop */
  const queueStop = (name: string, boundTo?: string): void => {
    const stops = planStop(target.graph(), name, isUpOrQueued)
    for (const other of stops) {
      stoppedWith.set(other, boundTo === undefined ? stops : [boundTo, ...stops])
      queue(other, 'stop')
    }
  }

  /** @param restarts the units that must be stopped before they are started */
  function queueStart(name: string, verb: string, restarts: readonly string[]): void {
    const plan = planStart(target.graph(), name, { isUp, problemOf: target.problemOf })
    if (!plan.ok) {
      throw new SystemdError('systemd/refused', `${verb} of ${name}: ${plan.error.message}`, {
        hint: `fix ${plan.error.unit}, or load it, before ${name} is started`,
      })
    }
    for (const other of plan.value.stops) queue(other, 'stop')
    for (const other of restarts) queue(other, 'restart')
    for (const other of plan.value.starts) if (activity(other) !== 'running' || jobs.has(other)) queue(other, 'start')
  }

  function ask(name: string, kind: JobKind): void {
    if (kind === 'stop') queueStop(name)
    else queueStart(name, kind, kind === 'start' ? [] : planStop(target.graph(), name, isUp))
    requested.set(name, { job: { kind, result: jobs.has(name) ? 'running' : 'done' } })
    run()
  }

  function run(): void {
    for (;;) {
      const name = readyJobs(target.graph(), jobs).find(
        // A start job that replaced a stop job waits until the unit has finished deactivating.
        (ready) => jobs.get(ready)?.phase === 'stop' || activity(ready) !== 'stopping',
      )
      const job = name === undefined ? undefined : jobs.get(name)
      if (name === undefined || job === undefined) return
      jobs.set(name, { ...job, isRunning: true })
      const now = activity(name)
      if (job.phase === 'stop') {
        if (hasEnded(target.activeStateOf(name))) onStopped(name, job)
        else target.begin(name, 'stop')
      } else if (now === 'running') finish(name, 'done')
      // A unit that is already activating needs no second start; the job waits for it.
      else if (now !== 'starting') {
        stoppedWith.delete(name)
        target.begin(name, 'start')
      }
    }
  }

  function onStopped(name: string, job: Job): void {
    if (job.startsAgain) jobs.set(name, { phase: 'start', isRunning: false, startsAgain: false })
    else finish(name, 'done')
  }

  function finish(name: string, result: string, why?: string): void {
    const job = jobs.get(name)
    if (job === undefined) return
    jobs.delete(name)
    const last = requested.get(name)
    if (last?.job.result === 'running') requested.set(name, { job: { kind: last.job.kind, result }, why })
    target.onFinished(name, result, why)
    if (job.phase !== 'start' || !isFailure(result)) return
    // A failed start also fails the waiting start jobs of the units that require this one.
    for (const other of unitsRequiring(target.graph(), name)) {
      const waiting = jobs.get(other)
      if (waiting?.phase === 'start' && !waiting.isRunning) {
        finish(other, 'dependency', dependencyFailedMessage(name))
      }
    }
  }

  function changed(name: string, { was, is, hasFailed }: ActiveStateChange): void {
    const job = jobs.get(name)
    if (job?.isRunning === true) {
      const now = classifyActiveState(is)
      if (job.phase === 'stop') {
        if (hasEnded(is)) onStopped(name, job)
        else if (now === 'running') finish(name, 'failed')
      } else if (now === 'running') finish(name, 'done')
      else if (hasEnded(is)) finish(name, hasFailed ? 'failed' : 'done')
    }
    if (classifyActiveState(was) === 'running' && classifyActiveState(is) !== 'running' && job?.phase !== 'stop') {
      for (const other of unitsBoundTo(target.graph(), name)) if (isUp(other)) queueStop(other, name)
    }
    run()
  }

  return {
    ask,
    pull: (name) => {
      if (isUp(name) && !jobs.has(name)) return
      queueStart(name, 'start', [])
      run()
    },
    autoRestart: (name) => {
      for (const other of planStop(target.graph(), name, isUp)) if (other !== name) queue(other, 'restart')
      jobs.set(name, { phase: 'start', isRunning: true, startsAgain: false })
      run()
    },
    changed,
    finish: (name, result, why) => {
      finish(name, result, why)
      run()
    },
    of: (name) => jobs.get(name),
    lastRequested: (name) => requested.get(name)?.job,
    failureReasonOf: (name) => requested.get(name)?.why,
    findStoppedRequirements: (name, requirements) =>
      requirements
        .filter((unit) => stoppedWith.get(name)?.includes(unit))
        .map((unit) => ({ unit, isActive: activity(unit) === 'running' && !jobs.has(unit) })),
    forget: (name) => {
      stoppedWith.delete(name)
      jobs.delete(name)
      requested.delete(name)
      run()
    },
  }
}

/**
 * Jobs as systemd has them: what a start, stop or restart of one unit means for the others, in which order they come to
 * pass, and how each ended. Whoever owns the units carries them out and tells what became of them.
 */

import { dependencyFailed } from '../diagnose/job-problem.ts'
import { SystemdError } from '../errors.ts'
import { activityOf, hasEnded } from '../states.ts'
import type { JobKind, UnitJob } from '../unit-manager.ts'
import {
  boundTo,
  type Job,
  type JobPhase,
  planStart,
  planStop,
  readyJobs,
  requiredBy,
  type UnitGraph,
} from './transaction.ts'

/** The units that jobs are about. */
export type JobTarget = {
  readonly graph: () => UnitGraph
  /** `inactive` for a unit that is not there. */
  readonly activeStateOf: (name: string) => string
  /** Why a unit that is there cannot be started, if so. */
  readonly problemOf: (name: string) => string | undefined
  /** Carries out what a job says; `changed` or `finish` tells how it went, now or later. */
  readonly begin: (name: string, phase: JobPhase) => void
  /** A job is over. `why` is in words, where the state of the unit does not tell. */
  readonly onFinished: (name: string, result: string, why: string | undefined) => void
}

/** A unit went from one ActiveState to another. */
export type StateChange = {
  readonly was: string
  readonly is: string
  /** Whether what is over now was a failure. */
  readonly hasFailed: boolean
}

export type JobQueue = {
  /**
   * What the manager is asked for.
   *
   * @throws SystemdError `systemd/refused` when nothing at all is begun
   */
  readonly ask: (name: string, kind: JobKind) => void
  /** A start that comes from another unit: a timer, `OnFailure=`. Throws as `ask`. */
  readonly pull: (name: string) => void
  /** The unit starts again by itself: what a stop of it would take along goes down, and comes up after it. */
  readonly autoRestart: (name: string) => void
  readonly changed: (name: string, change: StateChange) => void
  /** Ends the job of a unit that went nowhere: a condition, a refusal. */
  readonly finish: (name: string, result: string, why?: string) => void
  /** The job that waits for its turn or runs; another object for another job. */
  readonly of: (name: string) => Job | undefined
  /** The last job that was asked for. */
  readonly lastRequested: (name: string) => UnitJob | undefined
  /** Why that job failed, where the state of the unit does not tell. */
  readonly failureReasonOf: (name: string) => string | undefined
  readonly forget: (name: string) => void
}

type RequestedJob = { readonly job: UnitJob; readonly why?: string | undefined }

/** Ends of a start with which those that wait for it fail, too. */
const isFailure = (result: string): boolean => result !== 'done' && result !== 'skipped' && result !== 'canceled'

export function createJobQueue(target: JobTarget): JobQueue {
  const jobs = new Map<string, Job>()
  const requested = new Map<string, RequestedJob>()

  const activity = (name: string) => activityOf(target.activeStateOf(name))
  const isUp = (name: string): boolean => /^(?:running|starting)$/.test(activity(name))
  const isUpOrQueued = (name: string): boolean => isUp(name) || jobs.get(name)?.phase === 'start'

  function queue(name: string, kind: JobKind): void {
    const job = jobs.get(name)
    const isStopOnly = job?.phase === 'stop' && !job.startsAgain
    if (job !== undefined && isStopOnly === (kind === 'stop')) {
      // of one mind; only a start that runs already gives way to a restart
      if (kind !== 'restart' || job.phase === 'stop') return
    } else if (job !== undefined) finish(name, 'canceled')
    const goesDown = kind !== 'start' && (kind === 'stop' || !hasEnded(target.activeStateOf(name)))
    jobs.set(name, {
      phase: goesDown ? 'stop' : 'start',
      isRunning: false,
      startsAgain: goesDown && kind === 'restart',
    })
  }

  const queueStop = (name: string): void => {
    for (const other of planStop(target.graph(), name, isUpOrQueued)) queue(other, 'stop')
  }

  /** @param restarts units that go down before they start */
  function queueStart(name: string, verb: string, restarts: readonly string[]): void {
    const plan = planStart(target.graph(), name, { isUp, problemOf: target.problemOf })
    if (!plan.ok) {
      throw new SystemdError('systemd/refused', `${verb} of ${name}: ${plan.error.message}`, {
        hint: `mend ${plan.error.unit}, or load it, before ${name} is started`,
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
        // a start waits until the stop that it replaced is over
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
      // what comes up by itself is waited for
      else if (now !== 'starting') target.begin(name, 'start')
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
    // a start that failed takes the waiting starts of what requires it along
    for (const other of requiredBy(target.graph(), name)) {
      const waiting = jobs.get(other)
      if (waiting?.phase === 'start' && !waiting.isRunning) {
        finish(other, 'dependency', dependencyFailed(name))
      }
    }
  }

  function changed(name: string, { was, is, hasFailed }: StateChange): void {
    const job = jobs.get(name)
    if (job?.isRunning === true) {
      const now = activityOf(is)
      if (job.phase === 'stop') {
        if (hasEnded(is)) onStopped(name, job)
        else if (now === 'running') finish(name, 'failed')
      } else if (now === 'running') finish(name, 'done')
      else if (hasEnded(is)) finish(name, hasFailed ? 'failed' : 'done')
    }
    if (activityOf(was) === 'running' && activityOf(is) !== 'running' && job?.phase !== 'stop') {
      for (const other of boundTo(target.graph(), name)) if (isUp(other)) queueStop(other)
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
    forget: (name) => {
      jobs.delete(name)
      requested.delete(name)
      run()
    },
  }
}

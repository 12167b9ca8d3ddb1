/**
 * Runs the commands of `coreos.units`, and finds out whether the units started. As with coreos-cloudinit, each command
 * waits for the one before it: documents rely on their order instead of `After=`.
 */
import {
  followStart,
  type JobOutcome,
  type StartProgress,
  type StartVerdict,
  type UnitCommand,
  type UnitStatus,
} from '@cluster/cloud-config'
import type { Clock } from '@cluster/prelude'
import type { ProgramResult, RunProgram } from './host.ts'

export type UnitJobsOptions = {
  readonly run: RunProgram
  readonly clock: Clock
  readonly signal: AbortSignal
  /** The service in which this program runs, if any. */
  readonly ownUnit: string | undefined
  /** For all waiting together; `Infinity` for no limit. */
  readonly timeoutMs: number
  readonly warn: (line: string) => void
}

export type UnitJobs = Disposable & {
  /** Resolves when the next command may follow. @throws Error if the command or the unit has failed */
  readonly execute: (command: UnitCommand, unit: string) => Promise<void>
  /** Like `execute`, for a unit that was started before and needs no command. */
  readonly confirm: (unit: string) => Promise<void>
  /** Waits until every started unit has stayed up or has failed. Reports each failure as soon as it is known. */
  readonly settle: (onFailure: (message: string) => void) => Promise<void>
}

type Job = {
  readonly command: UnitCommand
  readonly unit: string
  /** Whether the unit should run afterwards. If not, only the outcome of the job counts. */
  readonly isStart: boolean
  readonly beganMs: number
  outcome: JobOutcome
  progress?: StartProgress
  blockedPolls: number
  isAnnounced: boolean
}

const pollMs = 500
const announceAfterMs = 10_000
/** A `Type=notify` service, such as fleetd, may be waiting for a unit that comes later in the document. */
const readinessMs = 30_000

/** Reads the state of a unit from systemd. A unit that does not exist is inactive. */
export async function readUnitStatus(run: RunProgram, unit: string): Promise<UnitStatus & { readonly type: string }> {
  const names = 'ActiveState,SubState,Result,InvocationID,NRestarts,Job,Type,ConditionResult,ConditionTimestamp'
  const { stdout } = await run(['systemctl', 'show', `--property=${names}`, '--', unit])
  const value = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(stdout)?.[1] ?? ''
  const isUnmet = value('ConditionResult') === 'no' && value('ConditionTimestamp') !== ''
  return {
    activeState: value('ActiveState') || 'inactive',
    subState: value('SubState'),
    result: value('Result'),
    invocationId: value('InvocationID'),
    restarts: Number(value('NRestarts')),
    hasJob: Number(value('Job')) > 0,
    isSkipped: isUnmet || value('Result') === 'exec-condition',
    type: value('Type'),
  }
}

/** Disposing ends the `systemctl` processes that still wait. Their jobs stay queued in systemd. */
export function createUnitJobs({ run, clock, signal, ownUnit, timeoutMs, warn }: UnitJobsOptions): UnitJobs {
  const closing = new AbortController()
  const deadlineMs = clock.monotonicMs() + timeoutMs
  const unsettled = new Map<string, Job>()

  /** If no job runs but the one of this program, those that wait are ordered after it. */
  const isEveryJobBlocked = async (): Promise<boolean> => {
    if (ownUnit === undefined) return false
    const { stdout } = await run(['systemctl', 'list-jobs', '--no-legend', '--full'])
    const running = [...stdout.matchAll(/^\s*\d+\s+(\S+)\s+\S+\s+running\s*$/gm)].map(([, unit]) => unit)
    return running.length === 1 && running[0] === ownUnit
  }

  /** `proceed`: not settled yet, but the next command need not wait. @throws Error if the job or the unit has failed */
  const poll = async (job: Job): Promise<'wait' | 'proceed' | 'settled'> => {
    signal.throwIfAborted()
    // The outcome is read first, so that the status is at least as new.
    const { unit, outcome } = job
    const journal = `journalctl -u ${unit}`
    if (!job.isStart && outcome.kind === 'failed') throw new Error(outcome.message)
    if (!job.isStart && outcome.kind === 'done') return 'settled'
    const status = await readUnitStatus(run, unit)
    const nowMs = clock.monotonicMs()
    job.progress = followStart(job.progress, status, outcome, nowMs)
    // What a unit did before it was stopped is no failure of the command.
    const verdict: StartVerdict = job.isStart ? job.progress.verdict : { kind: 'starting' }
    if (verdict.kind === 'failed') throw new Error(`${verdict.reason}\n  see: ${journal}`)
    if (verdict.kind === 'skipped') warn(`warning: ${unit} was skipped, because of a condition\n  see: ${journal}`)
    if (verdict.kind === 'running') return 'proceed'
    if (verdict.kind !== 'starting') return 'settled'
    // Until systemctl has queued the job, giving up would lose the command.
    if (outcome.kind === 'pending' && !status.hasJob) return 'wait'
    // Twice in a row, because no job runs for a moment between two jobs.
    job.blockedPolls = status.hasJob && (await isEveryJobBlocked()) ? job.blockedPolls + 1 : 0
    if (job.blockedPolls >= 2) {
      warn(`warning: ${unit} is ordered after ${ownUnit}, so its start cannot be checked\n  see afterwards: ${journal}`)
      return 'settled'
    }
    if (nowMs >= deadlineMs) throw new Error(`--timeout has passed; systemd keeps trying\n  see: ${journal}`)
    if (!job.isAnnounced && nowMs - job.beganMs >= announceAfterMs) {
      job.isAnnounced = true
      warn(`waiting for ${unit}; see: ${journal}`)
    }
    return status.type === 'notify' && nowMs - job.beganMs >= readinessMs ? 'proceed' : 'wait'
  }

  const follow = async (
    request: Pick<Job, 'command' | 'unit' | 'isStart'>,
    result: Promise<JobOutcome>,
  ): Promise<void> => {
    const job: Job = {
      ...request,
      beganMs: clock.monotonicMs(),
      outcome: { kind: 'pending' },
      blockedPolls: 0,
      isAnnounced: false,
    }
    const ended = result.then((outcome) => {
      job.outcome = outcome
    })
    unsettled.delete(job.unit)
    for (;;) {
      await Promise.race([clock.sleep(pollMs, signal), ...(job.outcome.kind === 'pending' ? [ended] : [])])
      const next = await poll(job)
      if (next === 'proceed') unsettled.set(job.unit, job)
      if (next !== 'wait') return
    }
  }

  return {
    async execute(command, unit) {
      const isStart = command.includes('try-')
        ? (await readUnitStatus(run, unit)).activeState === 'active'
        : command !== 'stop'
      await follow(
        { command, unit, isStart },
        run(['systemctl', command, '--', unit], '', closing.signal).then(outcomeOf),
      )
    },
    confirm: (unit) => follow({ command: 'start', unit, isStart: true }, Promise.resolve({ kind: 'done' })),
    async settle(onFailure) {
      while (unsettled.size > 0) {
        await clock.sleep(pollMs, signal)
        for (const job of unsettled.values()) {
          const next = await poll(job).catch((error: unknown) => {
            signal.throwIfAborted()
            onFailure(`cannot ${job.command} ${job.unit}: ${error instanceof Error ? error.message : String(error)}`)
            return 'settled'
          })
          if (next === 'settled') unsettled.delete(job.unit)
        }
      }
    },
    [Symbol.dispose]: () => closing.abort(),
  }
}

/** Keeps the first sentence of systemctl's message; the rest points to the journal. */
const outcomeOf = ({ code, stderr }: ProgramResult): JobOutcome =>
  code === 0 ? { kind: 'done' } : { kind: 'failed', message: stderr.trim().replace(/\.(?:\s.*)?$/s, '') }

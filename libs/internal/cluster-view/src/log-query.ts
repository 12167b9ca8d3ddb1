/** Turns what a reader has chosen into a stream of log lines, by the rules of `fleetctl logs`. */

import type { FleetUpdateFailure, LogStreamEvent, LogStreamQuery } from '@cluster/fleet-api'
import {
  hasSeveralUnits,
  logPriorities,
  type OpsContext,
  parseLogPriority,
  parseSince,
  readFailureOutput,
  resolveMirroredName,
  shellQuoted,
  toLogSubject,
} from '@cluster/fleet-ops/internal'
import type { Cluster } from './cluster.ts'
import { type ShownFailure, showFailure } from './update-failure.ts'

/** Each field is spelled as the argument or flag of `fleetctl logs`. `machine` is an ID. */
export type LogQuery = {
  readonly name: string
  readonly machine?: string | undefined
  readonly grep?: string | undefined
  readonly priority?: string | undefined
  readonly since?: string | undefined
  readonly until?: string | undefined
  /** With an application: only the run that has failed the revision of this number, or with `rollback` its rollback. */
  readonly failed?: string | undefined
}

/** `missing`: the output of a failed run cannot be read, or only in part. */
export type LogEvent = LogStreamEvent | { readonly kind: 'missing'; readonly message: string }

export type LogPlan = {
  readonly open: (
    options: { readonly lines: number; readonly follow: boolean },
    signal: AbortSignal,
  ) => AsyncIterable<LogEvent>
  /** Whether new lines can match. */
  readonly isOpenEnded: boolean
  readonly facts: {
    readonly hasSeveralUnits: boolean
    /** The `fleetctl` command that shows the same. */
    readonly command: string
    /** Present if the log is that of a failed run. */
    readonly failure?: ShownFailure | undefined
  }
}

/** Throws an error for the reader if a field is wrong. */
export async function planLog(context: OpsContext, cluster: Cluster, query: LogQuery): Promise<LogPlan> {
  const { fleet } = context
  const { name, machine, since, until, priority, grep, failed } = query
  const resolved = resolveMirroredName(cluster.snapshot(), name, false)
  const filter = parseFilter(query, cluster.nowMs)
  if (failed !== undefined) {
    const { number, failure } = await findFailure(context, cluster, resolved.name, failed)
    return {
      async *open({ lines }, signal) {
        yield* readFailureOutput({ ...context, signal }, failure, { ...filter, lines })
        yield { kind: 'synced', nowMs: cluster.nowMs }
      },
      isOpenEnded: false,
      facts: {
        hasSeveralUnits: false,
        command: `fleetctl logs --revision ${number} ${shellQuoted(name)}`,
        failure: showFailure(cluster, failed === 'rollback' ? failed : number, failure),
      },
    }
  }
  const flags = { machine: machine && cluster.argument(machine), since, until, priority, grep }
  const words = Object.entries(flags).flatMap(([flag, value]) => (value ? [`--${flag}`, shellQuoted(value)] : []))
  return {
    open: (options, signal) =>
      fleet.streamLogs({ ...toLogSubject(resolved), ...filter, ...options, machineId: machine }, signal),
    isOpenEnded: !until,
    facts: {
      hasSeveralUnits: hasSeveralUnits(resolved),
      command: ['fleetctl logs', ...(until ? [] : ['-f']), ...words, shellQuoted(name)].join(' '),
    },
  }
}

async function findFailure(
  { fleet, signal }: OpsContext,
  { details }: Cluster,
  application: string,
  failed: string,
): Promise<{ readonly number: number; readonly failure: FleetUpdateFailure }> {
  const status = details.applications.find(({ name }) => name === application)
  if (failed === 'rollback' && status?.rollbackFailure)
    return { number: status.newest.number, failure: status.rollbackFailure }
  const history = await fleet.applicationHistory(application, signal)
  const entry = history === 'no-such-application' ? undefined : history.find(({ number }) => String(number) === failed)
  if (entry?.failure) return { number: entry.number, failure: entry.failure }
  throw new Error(
    `the history of ${application} has no failed ${failed === 'rollback' ? failed : `revision ${failed}`}`,
  )
}

function parseFilter({ since, until, priority: level, grep }: LogQuery, nowMs: number): LogStreamQuery {
  const parseTime = (text: string | undefined): number | undefined => {
    if (!text) return undefined
    const atMs = parseSince(text, nowMs)
    if (atMs === undefined) throw new Error(`"${text}" is not a time: choose another time range`)
    return Math.max(0, Math.floor(atMs))
  }
  const priority = level ? parseLogPriority(level) : undefined
  if (level && priority === undefined)
    throw new Error(`"${level}" is not a priority: choose one of ${logPriorities.join(', ')}`)
  return { sinceMs: parseTime(since), untilMs: parseTime(until), priority, grep: grep || undefined }
}

/** Turns what a reader has chosen into a request for a log, by the rules of `fleetctl logs`. Pure. */
import type { LogStreamQuery } from '@cluster/fleet-api/browser'
import {
  hasSeveralUnits,
  logPriorities,
  logSubjectOf,
  parseLogPriority,
  parseSince,
  resolveMirroredName,
  shellQuoted,
} from '@cluster/fleet-ops/internal'
import { err, ok, type Result } from '@cluster/prelude'
import type { Cluster } from './cluster.ts'

/** Each field is spelled as the argument or flag of `fleetctl logs`. `machine` is an ID. */
export type LogQuery = {
  readonly name: string
  readonly machine?: string | undefined
  readonly grep?: string | undefined
  readonly priority?: string | undefined
  readonly since?: string | undefined
  readonly until?: string | undefined
}

export function planLog(cluster: Cluster, query: LogQuery) {
  const resolved = resolveMirroredName(cluster.snapshot(), query.name, false)
  const { since, until, priority, grep } = query
  const flags = { machine: query.machine && cluster.argument(query.machine), since, until, priority, grep }
  const words = Object.entries(flags).flatMap(([flag, value]) => (value ? [`--${flag}`, shellQuoted(value)] : []))
  const filter = parseFilter(query, cluster.nowMs)
  return {
    /** The error says which field is wrong. */
    request: filter.ok ? ok<LogStreamQuery>({ ...logSubjectOf(resolved), ...filter.value }) : filter,
    hasSeveralUnits: hasSeveralUnits(resolved),
    command: ['fleetctl logs', ...(until ? [] : ['-f']), ...words, shellQuoted(query.name)].join(' '),
  }
}

function parseFilter(query: LogQuery, nowMs: number): Result<LogStreamQuery, string> {
  const times: Partial<Record<'sinceMs' | 'untilMs', number>> = {}
  for (const end of ['since', 'until'] as const) {
    const text = query[end]
    if (!text) continue
    const atMs = parseSince(text, nowMs)
    if (atMs === undefined) return err(`"${text}" is not a time. Choose another time range.`)
    times[`${end}Ms`] = Math.max(0, Math.floor(atMs))
  }
  const priority = query.priority ? parseLogPriority(query.priority) : undefined
  if (query.priority && priority === undefined)
    return err(`"${query.priority}" is not a priority. Choose one of ${logPriorities.join(', ')}.`)
  return ok({ ...times, priority, grep: query.grep || undefined, machineId: query.machine })
}

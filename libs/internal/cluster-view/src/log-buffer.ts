/** The rows of a log that a reader has received. The subscriber keeps them, so that only new ones are sent to it. */
import type { LogPlan } from './log-query.ts'
import type { LogRow } from './log-row.ts'
import type { Notice } from './status.ts'

/** What holds for the whole log. */
export type LogStatus = Partial<LogPlan['facts']> & {
  /** `ended`: no new line can match. `absent`: no machine has had such a unit yet. `failed` is final. */
  readonly state: 'loading' | 'live' | 'reconnecting' | 'ended' | 'absent' | 'failed'
  /** Why the log cannot be read, and whose lines are missing. */
  readonly notices: readonly Notice[]
  /** Whether there may be lines before the first one that was sent. */
  readonly hasEarlier: boolean
}

/** One value of the view `log`. `sequence` counts from 0, and tells two batches with equal rows apart. */
export type LogBatch = LogStatus & { readonly sequence: number; readonly rows: readonly LogRow[] }

export type LogBuffer = LogStatus & {
  readonly rows: readonly LogRow[]
  /** How many rows were dropped from the front. A row keeps the number `dropped + index`. */
  readonly dropped: number
  /** The size of the rows, in characters. */
  readonly length: number
}

const bufferLimits = { rows: 10_000, length: 10_000_000 } as const

/** A span takes about as much memory as 32 characters. */
const lengthOf = (row: LogRow | undefined): number =>
  row?.kind === 'line' ? row.spans.reduce((sum, { text }) => sum + text.length + 32, 0) : 0

/** Adds a batch, and keeps the last 10,000 rows or ten million characters. The first batch of a view begins anew. */
export function appendToLog(log: LogBuffer | undefined, { sequence, rows: added, ...status }: LogBatch): LogBuffer {
  const before = log === undefined || sequence === 0 ? { rows: [], dropped: 0, length: 0 } : log
  const rows = [...before.rows, ...added]
  let length = added.reduce((sum, row) => sum + lengthOf(row), before.length)
  let excess = 0
  while (rows.length - excess > bufferLimits.rows || length > bufferLimits.length) length -= lengthOf(rows[excess++])
  const dropped = before.dropped + excess
  return { ...status, hasEarlier: status.hasEarlier || dropped > 0, rows: rows.slice(excess), dropped, length }
}

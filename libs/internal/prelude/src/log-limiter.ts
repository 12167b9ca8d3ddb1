/**
 * Rate-limits log lines that a client of the store can trigger, so that it cannot flood the log. The first line of each
 * kind is logged, then at most one every ten minutes, with the number of suppressed lines.
 */
import type { Clock, LogFields } from './ports.ts'

const intervalMs = 600_000

export type LogLimiter = {
  /**
   * Queues a line for the next `flush`. The number of kinds must be small.
   * @param linesMax the maximum number of lines of this kind in ten minutes
   */
  readonly add: (kind: string, tell: (fields: LogFields) => void, fields: LogFields, linesMax?: number) => void
  /** Logs the queued lines that the rate limit allows. */
  readonly flush: () => void
}

type Waiting = {
  readonly tell: (fields: LogFields) => void
  readonly fields: LogFields
  readonly linesMax: number
  count: number
}

/** Creates a rate limiter for log lines. */
export function createLogLimiter(clock: Clock): LogLimiter {
  const waiting = new Map<string, Waiting>()
  const logged = new Map<string, { readonly lines: number; readonly sinceMs: number }>()
  return {
    add(kind, tell, fields, linesMax = 1) {
      const before = waiting.get(kind)
      if (before === undefined) waiting.set(kind, { tell, fields, count: 1, linesMax })
      else before.count += 1
    },
    flush() {
      if (waiting.size === 0) return
      const nowMs = clock.monotonicMs()
      for (const [kind, { tell, fields, count, linesMax }] of waiting) {
        const before = logged.get(kind)
        const isOver = before === undefined || nowMs - before.sinceMs >= intervalMs
        if (!isOver && before.lines >= linesMax) continue
        waiting.delete(kind)
        logged.set(kind, isOver ? { lines: 1, sinceMs: nowMs } : { ...before, lines: before.lines + 1 })
        tell(count === 1 ? fields : { ...fields, alike: count - 1 })
      }
    },
  }
}

/** Drops the log lines that a source sends again after it has been reopened at an earlier time. Pure. */
import type { MergedLogLine } from './log-routes.ts'

/** The time of the last line of a unit on a machine, and how many lines had that time: journald gives a burst one time. */
type Position = { timeMs: number; count: number }

/** Creates a filter. Call `reopen` whenever the source begins again, at or before its last line. */
export function createRepeatFilter() {
  const positions = new Map<string, Position>()
  /** The positions that the source has not reached again. */
  let ahead = new Map<string, Position>()
  return {
    reopen(): void {
      ahead = new Map([...positions].map(([key, position]) => [key, { ...position }]))
    },
    isNew({ machineId, unit, timeMs }: MergedLogLine): boolean {
      const key = `${machineId} ${unit}`
      const awaited = ahead.get(key)
      if (awaited && (timeMs < awaited.timeMs || (timeMs === awaited.timeMs && awaited.count-- > 0))) return false
      // From here on every line is new, also if the machine's clock is set back.
      ahead.delete(key)
      const last = positions.get(key)
      if (last?.timeMs === timeMs) last.count++
      else positions.set(key, { timeMs, count: 1 })
      return true
    },
  }
}

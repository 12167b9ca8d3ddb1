/** Tells when a followed log brings more than a page can show, or more than its connection can carry. Pure. */
import type { MergedLogLine } from '@cluster/fleet-api'

/** For one second. `length` is in characters. Above `busyLines`, a delay of `delayMs` counts too. */
const limits = { lines: 5000, length: 2_000_000, busyLines: 200, delayMs: 5000 } as const

/** Returns the function that takes each batch of one stream, with the time of its arrival by a monotonic clock. */
export function createFloodDetector(): (lines: readonly MergedLogLine[], atMs: number) => boolean {
  let second = { startMs: Number.NEGATIVE_INFINITY, lines: 0, length: 0 }
  /** The clocks of machines differ, so the delay of a line is measured against the quickest one of its machine. */
  const leastOffsets = new Map<string, number>()
  return (lines, atMs) => {
    if (atMs - second.startMs > 1000) second = { startMs: atMs, lines: 0, length: 0 }
    let delayMs = 0
    for (const { machineId, timeMs, message } of lines) {
      const least = Math.min(atMs - timeMs, leastOffsets.get(machineId) ?? Number.POSITIVE_INFINITY)
      leastOffsets.set(machineId, least)
      delayMs = atMs - timeMs - least
      second.lines++
      second.length += message.length
    }
    const isBehind = second.lines > limits.busyLines && delayMs > limits.delayMs
    return isBehind || second.lines > limits.lines || second.length > limits.length
  }
}

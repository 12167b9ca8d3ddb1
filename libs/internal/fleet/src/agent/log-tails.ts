/**
 * Reads the last log lines of failed units. Reading the journal is slow, so it happens in the background, at most once
 * per run, and is rate-limited for a unit that keeps failing.
 */

import type { Clock } from '@cluster/prelude'
import type { UnitManager } from '@cluster/unit-manager'

export type LogTails = ReturnType<typeof createLogTails>

type RunLines = { readonly invocationId: string; readonly lines: readonly string[] }

type LogTail = {
  readonly attempt: string
  readonly invocationId: string
  readonly atMs: number
  readonly lines: readonly string[] | undefined
}

/** Delay before a second read: the last lines may reach the journal after systemd has reported the exit. */
const againAfterMs = 200
const readTimeoutMs = 500
/** Minimum time between two journal reads for a unit that keeps failing. */
const readEveryMs = 10_000

/** @param onRead called when the lines of a run have been read */
export function createLogTails(units: Pick<UnitManager, 'lastLines'>, clock: Clock, onRead: () => void) {
  const known = new Map<string, LogTail>()

  /** If reading the journal times out, the failure is published without log lines first, and again when they arrive. */
  const read = async (unit: string, invocationId: string, tell: (lines: readonly string[]) => void): Promise<void> => {
    const limit = new AbortController()
    void clock.sleep(readTimeoutMs, limit.signal).then(() => limit.signal.aborted || tell([]))
    // If the journal cannot be read, the reason is published without log lines.
    const ask = (): Promise<readonly string[]> => units.lastLines(unit, invocationId).catch(() => [])
    const first = await ask()
    const lines = first.length > 0 ? first : await clock.sleep(againAfterMs, limit.signal).then(ask)
    limit.abort()
    tell(lines)
  }

  return {
    /**
     * The last log lines of a unit's run, or of one shortly before it; `undefined` while they are being read, for at most half a second.
     * @param attempt changes with the unit file and each start or stop command, which invalidates cached lines
     */
    of(unit: string, invocationId: string, attempt: string): RunLines | undefined {
      const before = known.get(unit)
      const nowMs = clock.monotonicMs()
      const isRecent = before?.lines !== undefined && before.attempt === attempt && nowMs - before.atMs < readEveryMs
      // A run can fail more than once: each of its reloads can.
      if (isRecent || (before?.invocationId === invocationId && before.attempt === attempt))
        return before.lines && { invocationId: before.invocationId, lines: before.lines }
      // A new text is loaded while the failed run of the old one is still shown. Its lines must not stand for the next run.
      const atMs = before?.invocationId === invocationId ? Number.NEGATIVE_INFINITY : nowMs
      known.set(unit, { attempt, invocationId, atMs, lines: undefined })
      void read(unit, invocationId, (lines) => {
        if (known.get(unit)?.invocationId !== invocationId) return
        known.set(unit, { attempt, invocationId, atMs, lines })
        onRead()
      })
      return undefined
    },
    /** Drops the cached log lines of every unit that is not a key of `all`. */
    keepOnly(all: ReadonlyMap<string, unknown>): void {
      for (const unit of known.keys()) if (!all.has(unit)) known.delete(unit)
    },
  }
}

/**
 * Reads the last log lines of units that did not end well. Reading a journal is slow, so it happens in the background,
 * once for each run, and not for every run of a unit that keeps failing.
 */
import type { Clock } from '@cluster/prelude'
import type { UnitManager } from '@cluster/unit-manager'

export type LogTails = {
  /**
   * The lines of a run; `undefined` while they are being read, for half a second at most.
   *
   * @param attempt changes with the text of the unit and with each order: older lines then say nothing of this run
   */
  readonly of: (unit: string, invocationId: string, attempt: string) => readonly string[] | undefined
  /** Forgets every unit but these. */
  readonly keepOnly: (units: ReadonlyMap<string, unknown>) => void
}

type LogTail = {
  readonly attempt: string
  readonly invocationId: string
  readonly atMs: number
  readonly lines: readonly string[] | undefined
}

/** The lines of a run may reach the journal after systemd has told of its end. */
const againAfterMs = 200
const readTimeoutMs = 500
/** Of a unit that fails again and again the lines of one run in this time are read. */
const readEveryMs = 10_000

/** @param onRead the lines of a run are there */
export function createLogTails(units: Pick<UnitManager, 'lastLines'>, clock: Clock, onRead: () => void): LogTails {
  const known = new Map<string, LogTail>()

  /** On a busy machine the reason is published without its lines first, and with them when they come. */
  const read = async (unit: string, invocationId: string, tell: (lines: readonly string[]) => void): Promise<void> => {
    const limit = new AbortController()
    void clock.sleep(readTimeoutMs, limit.signal).then(() => limit.signal.aborted || tell([]))
    // A reason without last words is still a reason.
    const ask = (): Promise<readonly string[]> => units.lastLines(unit, invocationId).catch(() => [])
    const first = await ask()
    const lines = first.length > 0 ? first : await clock.sleep(againAfterMs, limit.signal).then(ask)
    limit.abort()
    tell(lines)
  }

  return {
    of(unit, invocationId, attempt) {
      const before = known.get(unit)
      const nowMs = clock.monotonicMs()
      const isRecent = before?.lines !== undefined && before.attempt === attempt && nowMs - before.atMs < readEveryMs
      if (before !== undefined && (before.invocationId === invocationId || isRecent)) return before.lines
      known.set(unit, { attempt, invocationId, atMs: nowMs, lines: undefined })
      void read(unit, invocationId, (lines) => {
        if (known.get(unit)?.invocationId !== invocationId) return
        known.set(unit, { attempt, invocationId, atMs: nowMs, lines })
        onRead()
      })
      return undefined
    },
    keepOnly(all) {
      for (const unit of known.keys()) if (!all.has(unit)) known.delete(unit)
    },
  }
}

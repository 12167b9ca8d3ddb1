/** Notices when this process runs late, as on a starved machine. */
import { type Clock, msUntilWholeSecond } from '@cluster/prelude'

/** Calls `onLate` for each timer that fires more than `limitMs` after it was due, until the signal fires. */
export async function watchLateness(
  { limitMs, onLate, clock }: { limitMs: number; onLate: (dueMs: number, nowMs: number) => void; clock: Clock },
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const startMs = clock.monotonicMs()
    const dueMs = startMs + msUntilWholeSecond(startMs)
    await clock.sleep(dueMs - startMs, signal)
    if (clock.monotonicMs() - dueMs > limitMs) onLate(dueMs, clock.monotonicMs())
  }
}

/** Runs a long computation cooperatively, so that it can be aborted and can show progress. */
import type { Clock } from '@cluster/prelude'

/** Yield to the event loop this often. An abort is noticed only then. */
const sliceMs = 20

/**
 * Iterates over `steps` until they end or the signal fires.
 *
 * @param onSlice receives the latest step each time before the function yields to the event loop
 * @returns the last step, if any, and whether the iteration finished
 */
export async function runCooperatively<Step>(
  steps: Iterable<Step>,
  { clock, signal, onSlice }: { clock: Clock; signal: AbortSignal; onSlice: (last: Step) => void },
): Promise<{ readonly last?: Step; readonly isComplete: boolean }> {
  let last: { readonly last?: Step } = {}
  let sinceMs = clock.monotonicMs()
  for (const step of steps) {
    last = { last: step }
    if (clock.monotonicMs() - sinceMs < sliceMs) continue
    onSlice(step)
    await clock.sleep(0, signal)
    if (signal.aborted) return { ...last, isComplete: false }
    sinceMs = clock.monotonicMs()
  }
  return { ...last, isComplete: true }
}

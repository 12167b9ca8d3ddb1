/**
 * The level-triggered loop of all controllers: run a round, then wait for a trigger or a timeout. An event only starts
 * a round; the round decides from the current state. A failed round is retried with back-off.
 */
import { jitteredBackoffMs, type Random, type Trigger } from '@cluster/prelude'

export type ReconcileLoopOptions = {
  readonly trigger: Trigger
  /** Runs one round. Resolves to the time until the next one if no trigger arrives. */
  readonly round: (signal: AbortSignal) => Promise<number>
  /** Called when a round has failed. The loop continues. */
  readonly onFailure: (error: unknown) => void
  readonly random: Random
}

/** Runs rounds until the signal fires; a round that is under way is finished first. Never rejects. */
export async function runReconcileLoop(
  { trigger, round, onFailure, random }: ReconcileLoopOptions,
  signal: AbortSignal,
): Promise<void> {
  let failures = 0
  while (!signal.aborted) {
    let waitMs: number
    try {
      waitMs = await round(signal)
      failures = 0
    } catch (error) {
      if (signal.aborted) return
      onFailure(error)
      waitMs = jitteredBackoffMs({ initialMs: 250, maxMs: 5000 }, failures, random)
      failures += 1
    }
    await trigger.wait(waitMs, signal)
  }
}

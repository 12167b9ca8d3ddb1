/**
 * The loop of engine and agent: look, plan, act, wait for a reason to look again. An event only says that it is time to
 * look; what to do always follows from what is found. A failed round changes nothing and is tried again.
 */
import { type Backoff, jitteredBackoffMs, type Random, type Trigger } from '@cluster/prelude'

export type ReconcileLoopOptions = {
  readonly trigger: Trigger
  /** One round. Returns after how many milliseconds to look again even if nobody rings. */
  readonly round: (signal: AbortSignal) => Promise<number>
  /** A round failed; the loop goes on. */
  readonly onFailure: (error: unknown) => void
  /** First and longest wait after a failed round; each is jittered down to its half. */
  readonly backoff?: Backoff | undefined
  readonly random: Random
}

/** Runs rounds until the signal fires; a round that is under way is finished first. Never rejects. */
export async function runReconcileLoop(
  { trigger, round, onFailure, backoff = { initialMs: 250, maxMs: 5000 }, random }: ReconcileLoopOptions,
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
      waitMs = jitteredBackoffMs(backoff, failures, random)
      failures += 1
    }
    await trigger.wait(waitMs, signal)
  }
}

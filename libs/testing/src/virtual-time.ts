/** Waiting for code that sleeps on a manual clock. */
import { yieldToEventLoop } from '@cluster/prelude'
import { TestingError } from './errors.ts'
import type { ManualClock } from './manual-clock.ts'

const stepMs = 500
/** No operation of fleet waits this long; a promise that is still pending then would hang the test. */
export const virtualTimeoutMs = 30 * 60_000

/** Runs `count` turns of the event loop. fleetd yields to it during long work, which a manual clock cannot see. */
export async function runEventLoopTurns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await yieldToEventLoop()
}

/**
 * Advances the clock in steps of half a second until `work` has settled, and returns its result. No time passes if it
 * settles without sleeping.
 *
 * @throws TestingError if `work` is still pending after 30 minutes of virtual time
 */
export async function advanceUntilSettled<T>(clock: ManualClock, work: Promise<T>): Promise<T> {
  let isSettled = false
  const markSettled = (): void => {
    isSettled = true
  }
  work.then(markSettled, markSettled)
  await clock.advance(0)
  for (let waitedMs = 0; !isSettled; waitedMs += stepMs) {
    if (waitedMs >= virtualTimeoutMs)
      throw new TestingError('testing/timeout', 'the promise is still pending after 30 minutes of virtual time')
    await runEventLoopTurns(2)
    if (!isSettled) await clock.advance(stepMs)
  }
  return work
}

/** A virtual clock for tests: time moves only in `advance`. */
import { type Clock, argumentRules as is } from '@cluster/prelude'
import { checkArgument, timeRule } from './errors.ts'

/** A clock that stands still until a test advances it, from `createManualClock`. */
export type ManualClock = Clock & {
  /**
   * Advances time and resolves the due `sleep` calls in order. After each one, pending microtasks run, so a `sleep`
   * that they start is resolved in the same call if it is due. Real I/O is not awaited.
   */
  readonly advance: (ms: number) => Promise<void>
  /** The number of pending `sleep` calls. */
  readonly sleepers: () => number
}

type Sleeper = { readonly untilMs: number; readonly wake: () => void }

/**
 * A clock that stands at `startMs` (default: 2020-01-01) until it is advanced. Wall and monotonic time are equal.
 *
 * @param waitUntilIdle awaited each time before the clock moves, for work that takes more than microtasks
 * @throws TestingError `testing/invalid-argument`
 */
export function createManualClock(startMs = 1_577_836_800_000, waitUntilIdle?: () => Promise<void>): ManualClock {
  checkArgument.argument('startMs', startMs, timeRule)
  checkArgument.argument('waitUntilIdle', waitUntilIdle, is.optional(is.function))
  let nowMs = startMs
  const sleepers = new Set<Sleeper>()
  const settle = waitUntilIdle === undefined ? runMicrotasks : () => runMicrotasks().then(waitUntilIdle)

  return {
    nowMs: () => nowMs,
    monotonicMs: () => nowMs,
    sleepers: () => sleepers.size,
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal?.aborted === true) return resolve()
        const wake = (): void => {
          sleepers.delete(sleeper)
          signal?.removeEventListener('abort', wake)
          resolve()
        }
        const sleeper: Sleeper = { untilMs: nowMs + Math.max(0, ms), wake }
        sleepers.add(sleeper)
        signal?.addEventListener('abort', wake, { once: true })
      }),
    advance: async (ms) => {
      checkArgument.argument('ms', ms, timeRule)
      const endMs = nowMs + ms
      await settle()
      for (;;) {
        const next = earliest(sleepers)
        if (next === undefined || next.untilMs > endMs) break
        nowMs = Math.max(nowMs, next.untilMs)
        next.wake()
        await settle()
      }
      // A concurrent call may have gone further, and monotonic time must not go back.
      nowMs = Math.max(nowMs, endMs)
      await settle()
    },
  }
}

function earliest(sleepers: ReadonlySet<Sleeper>): Sleeper | undefined {
  let first: Sleeper | undefined
  for (const sleeper of sleepers) if (first === undefined || sleeper.untilMs < first.untilMs) first = sleeper
  return first
}

// A browser cannot tell when its microtask queue is empty. Our longest chain of awaits is far shorter than this.
const settleTurns = 500

async function runMicrotasks(): Promise<void> {
  await Promise.resolve()
  // Node runs a tick that a microtask has scheduled as soon as no microtask is left, and before any I/O.
  if (globalThis.process?.versions?.node !== undefined)
    return new Promise((resolve) => globalThis.process.nextTick(resolve))
  for (let turn = 0; turn < settleTurns; turn++) await Promise.resolve()
}

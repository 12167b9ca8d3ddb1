/** The polling loop that all waits share. It backs off, times out, and retries while fleetd restarts. */

import { isTransientError } from '@cluster/fleet-api'
import { systemClock } from '@cluster/prelude'
import { isAborted, type OpsContext } from '../context.ts'

/** The limit of a wait of `FleetOps`, unless the caller gives one. */
export const defaultTimeoutMs = 300_000

export type PollOptions<Event> = {
  /** Runs one round and returns whether the wait is over. `elapsedMs` reads the time since the wait began. */
  readonly attempt: (elapsedMs: () => number) => AsyncGenerator<Event, boolean>
  /** The progress events to yield before each pause. */
  readonly progress?: (isFirst: boolean) => readonly Event[]
  /** Whether a failed round is retried. Default: if the error may be temporary. */
  readonly isRetryable?: (error: unknown) => boolean
  readonly firstPauseMs?: number
  readonly pauseMsMax?: number
  /** How long to keep polling. Absent: no limit. */
  readonly timeoutMs?: number | undefined
  /** How long failed rounds are retried: fleetd may be restarting, or the store may be electing a leader. Default 30 s. */
  readonly outageMsMax?: number
}

/**
 * Repeats `attempt` until it returns true.
 *
 * @returns false on timeout
 * @throws the last error after `outageMsMax` of failed rounds; the signal's reason on abort
 */
export async function* poll<Event>(context: OpsContext, options: PollOptions<Event>): AsyncGenerator<Event, boolean> {
  const { clock = systemClock, signal } = context
  const { attempt, progress, isRetryable = isTransientError } = options
  const { firstPauseMs = 100, pauseMsMax = 1000, timeoutMs = Infinity, outageMsMax = 30_000 } = options
  const startedMs = clock.monotonicMs()
  const elapsedMs = (): number => clock.monotonicMs() - startedMs
  let failingSinceMs: number | undefined
  for (let round = 0; ; round++) {
    try {
      if (yield* attempt(elapsedMs)) return true
      failingSinceMs = undefined
    } catch (error) {
      if (isAborted(error) || !isRetryable(error)) throw error
      failingSinceMs ??= clock.monotonicMs()
      if (clock.monotonicMs() - failingSinceMs > outageMsMax) throw error
    }
    const leftMs = timeoutMs - elapsedMs()
    if (leftMs <= 0) return false
    yield* progress?.(round === 0) ?? []
    await clock.sleep(Math.min(Math.round(firstPauseMs * 1.5 ** round), pauseMsMax, leftMs), signal)
    signal?.throwIfAborted()
  }
}

/**
 * Runs an operation to its end, passes each event to `onEvent`, and returns the operation's result.
 * @throws whatever the operation or `onEvent` throws
 */
export async function runOperation<Event, Value>(
  operation: AsyncGenerator<Event, Value>,
  onEvent: (event: Event) => void | Promise<void> = () => {},
): Promise<Value> {
  for (;;) {
    const step = await operation.next()
    if (step.done === true) return step.value
    await onEvent(step.value)
  }
}

/** Follows the replacement of the cluster's key for secrets. */
import { isTransientError } from '@cluster/fleet-api'
import type { OpsContext } from '../context.ts'
import { poll } from '../wait/poll.ts'

/** How long the leader may take to encrypt one more value anew. */
const stallMs = 60_000

/**
 * After the client's `rotateSecretKey`, yields the number of secrets that still have an earlier key, four times a second.
 *
 * @returns 0, or that number after `timeoutMs` or a minute without progress. The leader then goes on by itself
 * @throws FleetApiError
 */
export async function* waitForReencryption(
  context: OpsContext,
  { timeoutMs }: { readonly timeoutMs?: number | undefined } = {},
): AsyncGenerator<number, number> {
  let left = Infinity
  let best = { left, atMs: 0 }
  let lastError: unknown
  yield* poll<number>(context, {
    async *attempt(elapsedMs) {
      const { secrets } = await context.fleet.listSecrets(context.signal)
      left = secrets.filter(({ key }) => key === 'earlier').length
      if (left < best.left) best = { left, atMs: elapsedMs() }
      if (left === 0 || elapsedMs() - best.atMs > stallMs) return true
      yield left
      return false
    },
    isRetryable(error) {
      lastError = error
      return isTransientError(error)
    },
    firstPauseMs: 250,
    pauseMsMax: 250,
    timeoutMs,
  })
  // Without a first answer, there is no number to return at the timeout.
  if (left === Infinity) throw lastError
  return left
}

/** Follows the replacement of the cluster's key for secrets. */
import { systemClock } from '@cluster/prelude/system'
import type { OpsContext } from '../context.ts'

/** How long the leader may take to encrypt one more value anew. */
const stallMs = 60_000

/**
 * After the client's `rotateSecretKey`, yields the number of secrets that still have an earlier key, four times a second.
 *
 * @returns 0, or that number after `timeoutMs` or a minute without progress. The leader then goes on by itself
 * @throws FleetApiError
 */
export async function* waitForReencryption(
  { fleet, clock = systemClock, signal }: OpsContext,
  { timeoutMs = Infinity }: { readonly timeoutMs?: number | undefined } = {},
): AsyncGenerator<number, number> {
  const deadlineMs = clock.monotonicMs() + timeoutMs
  let best = { left: Infinity, untilMs: 0 }
  for (; ; await clock.sleep(250, signal)) {
    const { secrets } = await fleet.listSecrets(signal)
    const left = secrets.filter(({ key }) => key === 'earlier').length
    if (left < best.left) best = { left, untilMs: clock.monotonicMs() + stallMs }
    if (left === 0 || clock.monotonicMs() > Math.min(best.untilMs, deadlineMs)) return left
    yield left
  }
}

/** Tells a view of the cluster when to refresh, from fleetd's event stream. */
import { createTrigger, isClusterError, systemClock } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'

/** The polling interval when there is no event stream, as with `--driver=etcd` or an unreachable fleetd. */
const pollMs = 1000
/** Refresh this often even with an event stream, because a store outage or paused rescheduling causes no event. */
const resyncMs = 15_000
/** Coalesce the changes of a busy cluster: refresh at most this often. */
const debounceMs = 250

/**
 * Yields at once, and then whenever units, states or machines may have changed. An unreachable fleetd does not end it.
 *
 * @throws the signal's reason on abort
 */
export async function* watchClusterChanges(context: OpsContext): AsyncGenerator<void, never> {
  const { fleet, clock = systemClock, signal } = context
  const closing = new AbortController()
  const trigger = createTrigger(clock)
  let stream: 'closed' | 'connecting' | 'synced' | 'unsupported' = 'closed'
  const follow = async (): Promise<void> => {
    stream = 'connecting'
    try {
      for await (const { kind } of fleet.watch({ signal: closing.signal })) {
        if (kind !== 'synced' && kind !== 'disconnected' && kind !== 'store-away') continue
        stream = kind === 'synced' ? 'synced' : 'connecting'
        trigger.notify()
      }
    } catch (error) {
      // Fall back to polling. The error is dropped: if fleetd is really failing, the caller's own requests fail too.
      stream = isClusterError(error, 'fleet-api/unsupported') ? 'unsupported' : 'closed'
      trigger.notify()
    }
  }
  const is = (state: typeof stream): boolean => stream === state
  try {
    for (;;) {
      yield
      if (is('closed')) void follow()
      await clock.sleep(debounceMs, signal)
      if (is('synced')) await trigger.wait(resyncMs, signal ?? closing.signal)
      else await clock.sleep(pollMs - debounceMs, signal)
      signal?.throwIfAborted()
    }
  } finally {
    closing.abort()
  }
}

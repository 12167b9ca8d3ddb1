/** Follows the event log. */

import { type EventQuery, isTransientError, lastTimeOf, type RecordedEvent } from '@cluster/fleet-api'
import { systemClock } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'

/** Most events that are remembered, to recognise them when fleetd lists them again. */
const rememberedMax = 200_000

/**
 * Yields the events that match, and then each batch of new ones, until the signal fires. An event whose count has grown
 * is yielded again. It waits through an outage of fleetd or the store.
 *
 * @throws FleetApiError if the first request fails, or a later one is refused
 */
export async function* followEvents(
  { fleet, clock = systemClock, signal }: OpsContext,
  query: Omit<EventQuery, 'after'>,
): AsyncGenerator<readonly RecordedEvent[], void> {
  const seen = new Set<string>()
  const isNew = ({ subjectKind, subject, atMs, text, machineId, count }: RecordedEvent): boolean =>
    seen.size < seen.add([subjectKind, subject, atMs, text, machineId, count].join(' ')).size
  const first = await fleet.listEvents(query, signal)
  yield first.events.filter(isNew)
  const sinceMs = first.isTruncated ? first.events.map(lastTimeOf)[0] : query.sinceMs
  let after = first.cursor
  while (signal?.aborted !== true) {
    try {
      const { events, cursor } = await fleet.listEvents({ ...query, sinceMs, after }, signal)
      after = cursor
      yield events.filter(isNew)
    } catch (error) {
      if (!isTransientError(error)) throw error
      await clock.sleep(1000, signal)
    }
    for (const id of seen) if (seen.size <= rememberedMax || !seen.delete(id)) break
  }
  signal.throwIfAborted()
}

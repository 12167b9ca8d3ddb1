/** Selects and follows the entries of the event log. */

import { type EventQuery, isTransientError, lastTimeOf, type RecordedEvent } from '@cluster/fleet-api'
import { ok, type Result, systemClock } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { compileName, resolveName } from '../units/resolve-names.ts'
import { findMachine } from './find-machine.ts'
import type { MachinesById } from './machine-label.ts'

/**
 * The events that a name stands for: `subject` goes into the query, and `isMeant` filters the reply. Events outlive
 * their subject, so a name that the cluster no longer has is asked for, too.
 */
export async function selectEvents(context: OpsContext, typed: string | undefined) {
  const named = typed === undefined ? undefined : await resolveName(context, typed, { includesUnreadable: true })
  const subject = {
    unit: named?.kind === 'unit' || named?.kind === 'template' ? named.name : undefined,
    application: named?.kind === 'application' ? named.name : undefined,
  }
  const matches = named?.kind === 'pattern' ? compileName(named) : undefined
  const isMeant = (event: RecordedEvent): boolean =>
    matches === undefined || (event.subjectKind === 'unit' && matches(event.subject))
  return { named, subject, isMeant }
}

/** The ID of a machine in the event log. One that was revoked or forgotten still has events, under its full ID. */
export function resolveLoggedMachine(text: string, machines: MachinesById): Result<string, string> {
  if (/^[\da-f]{32}$/.test(text)) return ok(text)
  const found = findMachine(text, machines)
  return found.ok ? ok(found.value.id) : found
}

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

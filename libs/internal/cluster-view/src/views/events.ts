/** The event log, newest first: one page of it, which follows new events. */

import { lastTimeOf, type RecordedEvent } from '@cluster/fleet-api'
import { compareNames, followEvents, shellQuoted } from '@cluster/fleet-ops/internal'
import type { Cluster } from '../cluster.ts'
import { shortUnitName } from '../text.ts'
import type { View } from '../view.ts'
import { type EventRow, eventKey, toEventRow } from './event-row.ts'

/** Where a page begins: at the events of `untilMs`, without the first `skip` of them. Many events share one time. */
type EventCursor = { readonly untilMs: number; readonly skip: number }

/** All given conditions must hold. */
type EventsQuery = {
  /** A unit, or a template for its instances. */
  readonly unit?: string | undefined
  readonly application?: string | undefined
  /** A full ID. */
  readonly machine?: string | undefined
  /** Words that must all occur in a row. */
  readonly text?: string | undefined
  /** Only failures and waits. */
  readonly isProblem?: boolean | undefined
  /** The size of the page; at most 200. */
  readonly limit: number
  /** Absent for the newest page. */
  readonly from?: EventCursor | undefined
}

type EventsValue = {
  readonly headline: string
  readonly detail: string
  /** The label of the query's machine. */
  readonly machine: string | undefined
  readonly rows: readonly EventRow[]
  /** The next page, if there is one. */
  readonly older: EventCursor | undefined
  readonly command: string
}

const limitMax = 200
/** fleetd lists at most this many events at once. A search reads that many for each page. */
const listedMax = 10_000

export const eventsView: View<EventsQuery, EventsValue> = async function* ({ fleet, clock, signal, clusters }, query) {
  const { unit, application, machine, text = '', isProblem = false, from } = query
  const [limit, skip] = [Math.min(query.limit, limitMax), from?.skip ?? 0]
  const words = text.toLowerCase().split(/\s+/).filter(Boolean)
  const isSearch = isProblem || words.length > 0
  const keptMax = skip + limit + 1
  const matches = (row: EventRow): boolean => {
    const line = `${row.subject.label}${row.text} ${row.subject.name} ${row.detail} ${row.application}/`.toLowerCase()
    return (!isProblem || row.tone === 'failed' || row.tone === 'waiting') && words.every((word) => line.includes(word))
  }
  const batches = followEvents(
    { fleet, clock, signal },
    { unit, application, machineId: machine, untilMs: from?.untilMs, limit: isSearch ? undefined : keptMax },
  )
  const first = (await batches.next()).value ?? []
  const unsearched = first.length >= listedMax ? first[0] : undefined
  let arrived = [first]
  let failure: { readonly error: unknown } | undefined
  // Only the loop below asks for the next batch, so a paused session holds no request open.
  let isReceiving = false
  const receive = async (): Promise<void> => {
    isReceiving = true
    try {
      const { value = [] } = await batches.next()
      arrived.push(value)
      isReceiving = false
    } catch (error) {
      failure = { error }
    }
  }

  let kept: readonly RecordedEvent[] = []
  for await (const cluster of clusters()) {
    if (failure !== undefined) throw failure.error
    if (!isReceiving) void receive()
    const added = arrived.flat().filter((event) => !isSearch || matches(toEventRow(event, cluster)))
    arrived = []
    if (added.length > 0) kept = mergeEvents(kept, added).slice(0, keptMax)
    const next = kept[skip + limit]
    const rows = kept.slice(skip, skip + limit).map((event) => toEventRow(event, cluster))
    yield {
      headline: headlineOf(query, rows, cluster),
      detail: 'The cluster keeps the latest events of each unit, application and machine, and counts repeats.',
      machine: machine && cluster.label(machine),
      rows,
      older:
        next === undefined
          ? unsearched && { untilMs: lastTimeOf(unsearched) - 1, skip: 0 }
          : {
              untilMs: lastTimeOf(next),
              skip: skip + limit - kept.findIndex((each) => lastTimeOf(each) === lastTimeOf(next)),
            },
      command: commandOf(query, cluster),
    }
  }
}

/** @param known newest first @param added oldest first; an event that has repeated replaces its earlier entry */
function mergeEvents(known: readonly RecordedEvent[], added: readonly RecordedEvent[]): readonly RecordedEvent[] {
  const byKey = new Map(known.toReversed().map((event) => [eventKey(event), event]))
  for (const event of added) {
    const key = eventKey(event)
    // fleetd has turned the last entry of one machine into the count for several.
    const replaced = event.isOnManyMachines && !byKey.has(key) && known.find((each) => eventKey(each).startsWith(key))
    if (replaced) byKey.delete(eventKey(replaced))
    byKey.delete(key)
    byKey.set(key, event)
  }
  // The order within one millisecond must not depend on the arrival, because a cursor counts in it.
  return [...byKey.values()]
    .reverse()
    .sort((one, other) => lastTimeOf(other) - lastTimeOf(one) || compareNames(one.subject, other.subject))
}

/** It does not quote the newest event, because a screen reader announces each change of it. */
function headlineOf(query: EventsQuery, rows: readonly EventRow[], { label }: Cluster): string {
  const { unit, application, machine, text, isProblem, from } = query
  const subject = unit ? shortUnitName(unit) : application
  const scope = `${subject ? ` to ${subject}` : ''}${machine ? ` on ${label(machine)}` : ''}`
  if (rows.length === 0) return text || isProblem || from ? 'No event matches' : `Nothing has happened${scope} yet`
  return `What ${isProblem ? 'went wrong' : 'happened'}${isProblem ? scope.replace(/^ to/, ' with') : scope || ' in the cluster'}${from ? ' earlier' : ''}`
}

const commandOf = ({ unit, application, machine }: EventsQuery, { argument }: Cluster): string =>
  [
    'fleetctl events --follow',
    machine && `--machine ${shellQuoted(argument(machine))}`,
    unit ? shellQuoted(unit) : application && shellQuoted(`${application}/`),
  ]
    .filter(Boolean)
    .join(' ')

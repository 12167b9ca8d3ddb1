/** Adds events to a subject's log: counts repeats, and keeps the log within its limits. Pure. */
import { type EventLog, eventLimits, eventLogCodec, type StoredEvent } from '../registry/event-codec.ts'
import { utf8Length } from '../registry/stored-value.ts'

/** An event repeats an earlier one that is at most this old. The longest pause of `Recover=` is shorter. */
const repeatGapMsMax = 15 * 60_000
/** The same event on more machines than this is counted, so that a global unit does not fill its log. */
const machinesNamedMax = 5

/** The kinds that alternate while a unit or machine flaps. A repeat is counted across these, and across no others. */
const flappingKinds: ReadonlySet<string> = new Set([
  'ready',
  'not-ready',
  'ended',
  'succeeded',
  'failed',
  'restarted',
  'up',
  'lost',
])

/** The time of an event's last repeat. */
export const lastTimeOf = ({ atMs, lastAtMs = atMs }: StoredEvent): number => lastAtMs

/** The index of the entry that the event repeats; -1 if it is new. */
export function findRepeated(events: readonly StoredEvent[], event: StoredEvent): number {
  const elsewhere: number[] = []
  for (let at = events.length - 1, other = events[at]; other !== undefined; other = events[--at]) {
    const isSame =
      other.kind === event.kind && other.text === event.text && event.atMs - lastTimeOf(other) <= repeatGapMsMax
    if (isSame && (other.isOnManyMachines || other.machineId === event.machineId)) return at
    const isElsewhere = other.isOnManyMachines || (other.machineId ?? event.machineId) !== event.machineId
    if (isSame && isElsewhere) elsewhere.push(at)
    const isPlacement = other.kind === 'placed' || other.kind === 'moved'
    if (isPlacement || !(isElsewhere || flappingKinds.has(other.kind))) break
  }
  return elsewhere.length >= machinesNamedMax ? (elsewhere[0] ?? -1) : -1
}

/** The events with one more, in the order of time. Of too many, the oldest are dropped. */
export function foldEvent(events: readonly StoredEvent[], event: StoredEvent): readonly StoredEvent[] {
  // The API of another machine may write an event later than the leader writes its consequences.
  const position = events.findLastIndex(({ atMs }) => atMs <= event.atMs) + 1
  const at = findRepeated(events.slice(0, position), event)
  const first = events[at]
  if (first === undefined) return events.toSpliced(position, 0, event).slice(-eventLimits.eventsPerSubjectMax)
  return events.with(at, {
    ...first,
    ...(first.machineId !== event.machineId && { machineId: undefined, isOnManyMachines: true }),
    count: (first.count ?? 1) + (event.count ?? 1),
    lastAtMs: Math.max(lastTimeOf(first), lastTimeOf(event)),
  })
}

/** A stored log with further events, without as many of the oldest as its size limit requires. */
export function appendEvents(before: EventLog | undefined, added: EventLog): EventLog {
  const application = added.application ?? before?.application
  let events = added.events.reduce(foldEvent, before?.events ?? [])
  while (utf8Length(eventLogCodec.encode({ application, events })) > eventLimits.subjectBytesMax)
    events = events.slice(1)
  return { application, events }
}

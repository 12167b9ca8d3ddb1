/** Adds events to a subject's log: counts repeats, and keeps the log within its limits. Pure. */

import type { EventFact } from '@cluster/fleet-api'
import { lastTimeOf } from '@cluster/fleet-api'
import { factKey } from '@cluster/rollout'
import { type EventLog, eventLimits, eventLogCodec, type StoredEvent } from '../registry/event-codec.ts'
import { utf8Length } from '../registry/stored-value.ts'

/** An event repeats an earlier one that is at most this old. The longest pause of `Recover=` is shorter. */
const repeatGapMsMax = 15 * 60_000
/** The same event on more machines than this is counted, so that a global unit does not fill its log. */
const machinesNamedMax = 5

/** A subject flaps when it has the same event more often than this, with only other changes of its state between. */
const listedMax = 3

const stateKinds: readonly EventFact['kind'][] = [
  'ready',
  'not-ready',
  'ended',
  'succeeded',
  'failed',
  'restarted',
  'up',
  'lost',
]

/** Whether an event can be part of flapping. Every other one is a decision, across which nothing is counted. */
const isStateChange = (fact: EventFact): boolean =>
  stateKinds.includes(fact.kind) || (fact.kind === 'step' && fact.cause.kind === 'recovery')

/**
 * Whether an event repeats an earlier one, and the entry in which it is counted. A repeat gets an entry of its own if
 * another event lies between, unless the subject flaps.
 */
export function findRepeats(events: readonly StoredEvent[], event: StoredEvent) {
  const key = factKey(event.fact)
  const isElsewhere = ({ isOnManyMachines, machineId = event.machineId }: StoredEvent): boolean =>
    isOnManyMachines === true ||
    ((event.isOnManyMachines || event.machineId !== undefined) && machineId !== event.machineId)
  const decisionAt = events.findLastIndex(
    (other) =>
      other.fact.kind === 'placed' || other.fact.kind === 'moved' || !(isElsewhere(other) || isStateChange(other.fact)),
  )
  const recent = events.slice(Math.max(0, decisionAt)).reverse()
  const same = recent.filter(({ fact }) => fact.kind === event.fact.kind && factKey(fact) === key)
  const isFresh = (other: StoredEvent): boolean => event.atMs - lastTimeOf(other) <= repeatGapMsMax
  const here = same.filter(({ machineId }) => machineId === event.machineId)
  const elsewhere = same.filter((other) => isElsewhere(other) && isFresh(other))
  const last = here.find(isFresh)
  const isCountedHere = here.length >= listedMax || last === recent.find((other) => !isElsewhere(other))
  const ofMany =
    elsewhere.find(({ isOnManyMachines }) => isOnManyMachines) ??
    (elsewhere.length >= machinesNamedMax ? elsewhere[0] : undefined)
  const countedIn = (isCountedHere ? last : undefined) ?? ofMany
  return { countedIn, isRepeat: countedIn !== undefined || (last !== undefined && isStateChange(event.fact)) }
}

/** The events with one more, in the order of their latest occurrence. Of too many, the oldest are dropped. */
export function foldEvent(events: readonly StoredEvent[], event: StoredEvent): readonly StoredEvent[] {
  // The API of another machine may write an event later than the leader writes its consequences.
  const position = events.findLastIndex((other) => lastTimeOf(other) <= lastTimeOf(event)) + 1
  const { countedIn: first } = findRepeats(events.slice(0, position), event)
  if (first === undefined) return events.toSpliced(position, 0, event).slice(-eventLimits.eventsPerSubjectMax)
  const counted: StoredEvent = {
    ...first,
    ...(first.machineId !== event.machineId && { machineId: undefined, isOnManyMachines: true }),
    lastLine: event.lastLine ?? first.lastLine,
    count: (first.count ?? 1) + (event.count ?? 1),
    lastAtMs: lastTimeOf(event),
  }
  return events.toSpliced(position, 0, counted).filter((other) => other !== first)
}

/** A stored log with further events, without as many of the oldest as its size limit requires. */
export function appendEvents(before: EventLog | undefined, added: EventLog): EventLog {
  const application = added.application ?? before?.application
  let events = added.events.reduce(foldEvent, before?.events ?? [])
  while (utf8Length(eventLogCodec.encode({ application, events })) > eventLimits.subjectBytesMax)
    events = events.slice(1)
  return { application, events }
}

/** The events that wait to be written, folded by subject, and the order of their writes. Pure; time is an argument. */
import {
  type EventLog,
  type EventSubject,
  type StoredEvent,
  sanitizeEventFact,
  sanitizeEventText,
} from '../registry/event-codec.ts'
import { findRepeats, foldEvent } from './fold.ts'

/** The events of one subject that one write adds. */
export type PendingEvents = EventSubject & EventLog & { readonly dueMs: number }

/** Events that follow each other within this time share a write. */
const gatherMs = 250
/** Least time between two writes of one subject: if it has something new, and if it has only repeats. */
const [newsGapMs, repeatGapMs] = [1000, 60_000]
/** Most subjects in each of the two queues: 200 s of writes. */
const subjectsMax = 10_000

/** When thousands of units start at once, these events wait for all others. */
const isRoutine = ({ subjectKind }: EventSubject, { fact: { kind } }: StoredEvent): boolean =>
  subjectKind === 'unit' && ['requested', 'placed', 'ready'].includes(kind)

const idOf = ({ subjectKind, subject }: EventSubject): string => `${subjectKind}/${subject}`

/** Creates an empty queue. Times are monotonic. */
export function createEventQueue() {
  const [urgent, routine] = [new Map<string, PendingEvents>(), new Map<string, PendingEvents>()]
  /** The logs that were written in the last minute, oldest first. */
  const recent = new Map<string, EventLog & { readonly writtenMs: number }>()
  let dropped = 0

  return {
    add(subject: EventSubject, given: StoredEvent, nowMs: number): void {
      const id = idOf(subject)
      const before = urgent.get(id) ?? routine.get(id)
      const queue = urgent.has(id) || !isRoutine(subject, given) ? urgent : routine
      if (before === undefined && subject.subjectKind === 'unit' && queue.size >= subjectsMax) {
        dropped += 1
        return
      }
      const { atMs, fact, lastLine } = given
      const event = {
        ...given,
        atMs: Math.floor(atMs),
        fact: sanitizeEventFact(fact),
        lastLine: lastLine && sanitizeEventText(lastLine),
      }
      const last = recent.get(id)
      // A machine cannot flap faster than its key expires, and its newest event must tell whether it is up.
      const mayWait = subject.subjectKind !== 'machine' && findRepeats(last?.events ?? [], event).isRepeat
      const allowedMs = last && last.writtenMs + (mayWait ? repeatGapMs : newsGapMs)
      const dueMs = Math.min(before?.dueMs ?? Infinity, Math.max(nowMs + gatherMs, allowedMs ?? nowMs))
      if (queue === urgent) routine.delete(id)
      const application = subject.application ?? before?.application
      queue.set(id, { ...subject, application, events: foldEvent(before?.events ?? [], event), dueMs })
    },
    /** Removes the next subject that is due. If there is none, returns when one will be. */
    take(nowMs: number): PendingEvents | number {
      let nextMs = Infinity
      for (const queue of [urgent, routine]) {
        for (const [id, pending] of queue) {
          nextMs = Math.min(nextMs, pending.dueMs)
          if (pending.dueMs > nowMs) continue
          queue.delete(id)
          return pending
        }
      }
      return nextMs
    },
    /** Notes the log that the store has now, by which later events count as repeats. */
    written(subject: EventSubject, log: EventLog, nowMs: number): void {
      recent.delete(idOf(subject))
      recent.set(idOf(subject), { ...log, writtenMs: nowMs })
      for (const [id, { writtenMs }] of recent) {
        if (nowMs - writtenMs < repeatGapMs) break
        recent.delete(id)
      }
    },
    /** The number of events that did not fit into the queue since the last call. */
    takeDropped(): number {
      const count = dropped
      dropped = 0
      return count
    },
  }
}

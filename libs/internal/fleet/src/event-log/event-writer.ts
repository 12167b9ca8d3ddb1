/** Writes the events of this fleetd, those of its API and those of the leader, one at a time and in the background. */
import { createTrigger, isClusterError } from '@cluster/prelude'
import type { DaemonContext } from '../controller.ts'
import { runReconcileLoop } from '../reconcile-loop.ts'
import { clusterSubject, type EventSubject, eventLogCodec, type StoredEvent } from '../registry/event-codec.ts'
import { utf8Length } from '../registry/stored-value.ts'
import { createEventQueue, type PendingEvents } from './event-queue.ts'
import { appendEvents } from './fold.ts'

/** A `Controller`, which the other controllers use. */
export type EventWriter = ReturnType<typeof createEventWriter>

/** The pause after each write of the event log: at most 50 writes a second. */
export const eventWritePauseMs = 20
const busyPauseMs = 250
const idleMs = 3_600_000
/** Most writes that delay the end of fleetd. */
const lastWritesMax = 20

export function createEventWriter({
  registry,
  events,
  clock,
  random,
}: Pick<DaemonContext, 'registry' | 'events' | 'clock' | 'random'>) {
  const queue = createEventQueue()
  const trigger = createTrigger(clock)
  /** The events that are being written, with the value of the last attempt. They stay here through an outage. */
  let current: { readonly pending: PendingEvents; attempted?: string } | undefined
  let busyUntilMs = 0
  let addedBytes = 0
  let isRefused = false

  const record = (subject: EventSubject, event: StoredEvent): void => {
    queue.add(subject, event, clock.monotonicMs())
    trigger.notify()
  }

  /** One attempt. After a conflict with another machine's write, `current` stays for the next. */
  const write = async (job: NonNullable<typeof current>, signal: AbortSignal): Promise<void> => {
    const { pending } = job
    const before = await registry.eventLog.read(pending, signal)
    // A write that has timed out may have been applied, and its events must not count twice.
    if (before === undefined || JSON.stringify(before.events, fieldsInOrder) !== job.attempted) {
      const after = appendEvents(before, pending)
      job.attempted = JSON.stringify(after.events, fieldsInOrder)
      if (!(await registry.eventLog.swap(pending, before, after, signal)).ok) return
      addedBytes += Math.max(0, utf8Length(eventLogCodec.encode(after)) + keyBytes - (before?.sizeBytes ?? 0))
      queue.written(pending, after, clock.monotonicMs())
    }
    current = undefined
    isRefused = false
  }

  const round = async (signal: AbortSignal): Promise<number> => {
    const next = current?.pending ?? queue.take(clock.monotonicMs())
    if (typeof next === 'number') {
      const count = queue.takeDropped()
      if (count > 0) record(clusterSubject, { atMs: clock.nowMs(), fact: { kind: 'dropped', count } })
      return Math.min(idleMs, next - clock.monotonicMs())
    }
    current ??= { pending: next }
    try {
      await write(current, signal)
    } catch (error) {
      // The watch of the registry reports an outage. Any other error would repeat, and block all later events.
      const isOutage = outageCodes.some((code) => isClusterError(error, code))
      if (!isOutage && !isRefused) events.eventNotWritten(error)
      if (!isOutage) [current, isRefused] = [undefined, true]
      await clock.sleep(1000, signal)
    }
    await clock.sleep(clock.monotonicMs() < busyUntilMs ? busyPauseMs : eventWritePauseMs, signal)
    return 0
  }

  return {
    /** Queues an event, and returns at once. */
    record,
    /** Slows the writes down for a moment, because the engine is placing units. */
    giveWay() {
      busyUntilMs = clock.monotonicMs() + busyPauseMs
    },
    /** By how much the writes of this process have enlarged the event log. */
    addedBytes: () => addedBytes,
    run: (signal: AbortSignal) =>
      runReconcileLoop({ trigger, round, onFailure: events.eventNotWritten, random }, signal),
    async close(signal: AbortSignal) {
      for (let count = 0; count < lastWritesMax; count++) {
        const next = current?.pending ?? queue.take(Infinity)
        if (typeof next === 'number') return
        current ??= { pending: next }
        await write(current, signal)
      }
    },
  }
}

const outageCodes = ['kv/unavailable', 'kv/timeout', 'kv/invalid-answer', 'kv/aborted'] as const
/** A generous size of a key, for the estimate. */
const keyBytes = 100
/** The fields that tell two logs apart, in a fixed order, which decoding does not keep. */
const fieldsInOrder = ['atMs', 'fact', 'kind', 'count']

/**
 * Serves watch requests as long polls and streams (docs/rules/etcd-v2.md §2.4, §2.5). The store fills each watcher's
 * queue while it applies entries. This file writes the queues to the responses, for a limited number of watchers per
 * event loop turn, so that ten thousand watchers of one key do not block the event loop.
 *
 * While a client does not read, its queue is not drained. After 100 events the queue overflows, and the response ends.
 * Watchers share their events, so a slow client costs only its socket buffer and two hundred pointers.
 */

import type { Exchange, ResponseStream } from '@cluster/http'
import type { StoreEvent, Watcher } from '@cluster/kv-store'
import type { Timers } from '@cluster/replica/internal'
import type { Replica } from '../replica/replica.ts'
import { respondError } from './errors.ts'
import { createEventJsonCache, type EventJsonCache } from './event-bodies.ts'
import type { KeysRequest } from './keys-request.ts'
import type { KeysResponder } from './keys-response.ts'
import { renderEventWithoutPrevious } from './node-json.ts'

export type WatchRequest = Extract<KeysRequest, { kind: 'watch' }>

export type WatchResponderOptions = {
  readonly replica: Replica
  readonly answers: KeysResponder
  readonly bodies: EventJsonCache
  readonly timers: Timers
}

export interface WatchResponder {
  /** Starts a watch of `path`. The response ends if an event arrives after the client has lost read permission. */
  begin(exchange: Exchange, path: string, request: WatchRequest, mayRead: () => boolean): void
  /**
   * Drains watcher queues that would otherwise overflow only because one turn of the event loop applies many commands.
   * Must be called after each applied command, or every few. Costs one comparison if there is nothing to do.
   */
  relieve(): void
}

/** The maximum number of watch responses that are written to in one event loop turn. */
const watchersPerTurn = 500
/** The maximum bytes sent to watchers in one event loop turn, because each socket write may copy megabytes. */
const bytesPerTurn = 4 * 2 ** 20

/** Watchers' event queues, which overflow at 100, are drained after this many events in one event loop turn. */
const eventsPerRelief = 50

/**
 * The limit for the unsent events of one watch request, in addition to the store's queue for that watcher. A client
 * above it has fallen behind.
 */
const pendingMax = 1000

/** A `batch=true` watch response gets no more events once it has this size. */
const batchBytes = 256 * 1024

/** The state of one open watch request. */
type Reader = {
  readonly watcher: Watcher
  readonly answer: ResponseStream
  readonly isStream: boolean
  readonly bodies: EventJsonCache
  /** For `batch=true`: returns the next matching event after the given one, if the history already has it. */
  readonly eventAfter: ((event: StoreEvent) => StoreEvent | undefined) | undefined
  /** Whether the client still has read permission, which may have changed since the watch began. */
  readonly mayRead: () => boolean
  /** Events taken from the watcher. Those from position `written` on have not been sent yet. */
  pending: readonly StoreEvent[]
  written: number
  /** Backpressure: no more events are taken from the watcher until the client has read the previous ones. */
  isBlocked: boolean
  /** Whether this watch request is queued for having its events written to the client. */
  isInLine: boolean
  isClosed: boolean
}

const nothingPending: readonly StoreEvent[] = []

export function createWatchResponder({ replica, answers, bodies, timers }: WatchResponderOptions): WatchResponder {
  const shortBodies = createEventJsonCache(() => replica.clockOffsetMs(), { render: renderEventWithoutPrevious })
  let line: Reader[] = []
  let next = 0
  let isScheduled = false
  /** The bytes written to watch clients in this event loop turn. */
  let writtenBytes = 0
  /** The store index at which all watchers' event queues were last empty or drained. */
  let relievedAt = 0

  const close = (reader: Reader): void => {
    if (reader.isClosed) return
    reader.isClosed = true
    reader.pending = nothingPending
    reader.watcher.close()
  }

  const finish = (reader: Reader): void => {
    close(reader)
    reader.answer.end()
  }

  const take = (reader: Reader): void => {
    const events = reader.watcher.take()
    if (events.length === 0) return
    if (reader.written === reader.pending.length) reader.pending = events
    else reader.pending = [...reader.pending.slice(reader.written), ...events]
    reader.written = 0
  }

  /** Answers a long-poll watch; with `batch=true`, one event per line. A large event is always sent alone. */
  const answerWith = (reader: Reader, first: StoreEvent): void => {
    close(reader)
    let body = reader.bodies.sharedOf(first)
    for (let event = reader.eventAfter?.(first); event !== undefined; event = reader.eventAfter?.(event)) {
      if (typeof body !== 'string' || body.length >= batchBytes) break
      const line = reader.bodies.sharedOf(event)
      if (typeof line !== 'string') break
      body += line
    }
    writtenBytes += body.length
    reader.answer.end(body)
  }

  const write = (reader: Reader): void => {
    if (reader.isClosed || reader.isBlocked) return
    take(reader)
    for (let event = reader.pending[reader.written]; event !== undefined; event = reader.pending[reader.written]) {
      if (!reader.mayRead()) {
        finish(reader)
        return
      }
      reader.written += 1
      if (!reader.isStream) {
        answerWith(reader, event)
        return
      }
      const body = reader.bodies.sharedOf(event)
      writtenBytes += body.length
      const isOpen = reader.answer.write(body)
      if (!isOpen) {
        reader.isBlocked = true
        reader.answer.onDrain(() => {
          reader.isBlocked = false
          write(reader)
        })
        return
      }
    }
    reader.pending = nothingPending
    reader.written = 0
    // End the response only if the watcher has missed events; otherwise it stays open (docs/rules/etcd-v2.md §2.5).
    if (reader.watcher.isOverrun) finish(reader)
  }

  const turn = (): void => {
    const end = Math.min(line.length, next + watchersPerTurn)
    for (writtenBytes = 0; next < end && writtenBytes < bytesPerTurn; next += 1) {
      const reader = line[next]
      if (reader === undefined) continue
      reader.isInLine = false
      write(reader)
    }
    if (next < line.length) {
      timers.nextTurn(turn)
      return
    }
    line = []
    next = 0
    isScheduled = false
  }

  const enter = (reader: Reader): void => {
    if (reader.isInLine || reader.isClosed) return
    reader.isInLine = true
    line.push(reader)
    if (isScheduled) return
    isScheduled = true
    relievedAt = replica.store.index
    timers.nextTurn(turn)
  }

  return {
    begin: (exchange, path, { isRecursive, isStream, isBatch, omitsPrevious, fromIndex }, mayRead) => {
      const { store } = replica
      let reader: Reader | undefined
      let isAwake = false
      const watching = store.watch(path, { isRecursive, isStream, fromIndex }, () => {
        isAwake = true
        if (reader !== undefined) enter(reader)
      })
      if (watching.kind === 'refused') {
        respondError(exchange, answers.errorHeadStart, watching.code, watching.cause, watching.index)
        return
      }
      const { watcher } = watching
      // The response head is sent before any event, because clients wait for it to know that the watch is established.
      const head = answers.headOf(watcher.startIndex, replica.appliedIndex, replica.appliedTerm)
      const eventAfter = ({ index }: StoreEvent): StoreEvent | undefined => {
        const past = replica.store.watch(path, { isRecursive, isStream: false, fromIndex: index + 1 }, () => undefined)
        if (past.kind === 'refused') return undefined
        past.watcher.close()
        return past.watcher.take()[0]
      }
      const opened: Reader = {
        watcher,
        answer: exchange.stream(200, head),
        isStream,
        bodies: omitsPrevious ? shortBodies : bodies,
        eventAfter: isBatch ? eventAfter : undefined,
        mayRead,
        pending: nothingPending,
        written: 0,
        isBlocked: false,
        isInLine: false,
        isClosed: false,
      }
      reader = opened
      exchange.onGone(() => close(opened))
      if (isAwake) enter(opened)
    },
    relieve: () => {
      if (!isScheduled || replica.store.index - relievedAt < eventsPerRelief) return
      relievedAt = replica.store.index
      for (let at = next; at < line.length; at += 1) {
        const reader = line[at]
        if (reader === undefined || reader.isClosed || reader.isBlocked) continue
        if (reader.pending.length - reader.written < pendingMax) take(reader)
      }
    },
  }
}

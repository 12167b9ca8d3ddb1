/** The client side of `GET watch`: parses the server-sent events, and resumes the stream after a lost connection. */

import type { Clock } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import type { EventSourceMessage } from 'eventsource-parser'
import { FleetApiError, isTransientError } from './errors.ts'
import type { RouteReply } from './route-caller.ts'
import { type ServerEvent, watchEventSchemas } from './schema.ts'
import type { Schema } from './wire.ts'

/**
 * `reset`: discard all earlier events, a full snapshot follows. `unit`, `state` and `machine` carry the current value.
 * `synced`: the events so far add up to the cluster at one revision of the store; render or decide now.
 */
export type FleetEvent =
  | ServerEvent
  /** The connection was lost, or could not be made again. The client keeps trying; `synced` follows when it is back. */
  | { readonly kind: 'disconnected'; readonly error: FleetApiError }

export type WatchOptions = {
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined
}

type WatchSource = WatchOptions & {
  readonly endpoint: string
  /** Opens the stream after the event with this ID; `''` asks for a snapshot. */
  readonly open: (after: string, signal: AbortSignal) => Promise<RouteReply>
  readonly clock: Pick<Clock, 'sleep'> | undefined
}

const eventSchemas = new Map<string, Schema>(Object.entries(watchEventSchemas))

const reconnectDelayMs = 1000

export async function* watchEvents({ endpoint, open, signal, clock }: WatchSource): AsyncGenerator<FleetEvent> {
  let lastId = ''
  let hasConnected = false
  while (signal?.aborted !== true) {
    // Also closes the connection when the caller leaves its loop.
    const connection = new AbortController()
    const close = (): void => connection.abort()
    signal?.addEventListener('abort', close)
    let error: FleetApiError
    try {
      const { stream = [], decode } = await open(lastId, connection.signal)
      hasConnected = true
      for await (const { event: kind = '', id = lastId, data } of messagesOf(stream)) {
        if (connection.signal.aborted) return
        lastId = id
        // A newer daemon may send other kinds of events.
        const schema = eventSchemas.get(kind)
        if (schema !== undefined) yield Object.assign({ kind }, decode(schema, data)) as ServerEvent
      }
      error = new FleetApiError('fleet-api/unreachable', `fleetd at ${endpoint} closed the event stream`)
    } catch (cause) {
      if (connection.signal.aborted) return
      if (!hasConnected || !isTransientError(cause)) throw cause
      error = cause
    } finally {
      signal?.removeEventListener('abort', close)
      close()
    }
    if (isAborted(signal)) return
    yield { kind: 'disconnected', error }
    await (clock ?? systemClock).sleep(reconnectDelayMs, signal)
  }
}

const isAborted = (signal: AbortSignal | undefined): boolean => signal?.aborted === true

async function* messagesOf(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<EventSourceMessage> {
  const { createParser } = await import('./event-parser.ts')
  const messages: EventSourceMessage[] = []
  const parser = createParser({ onEvent: (message) => messages.push(message) })
  const decoder = new TextDecoder()
  for await (const chunk of chunks) {
    parser.feed(decoder.decode(chunk, { stream: true }))
    yield* messages.splice(0)
  }
}

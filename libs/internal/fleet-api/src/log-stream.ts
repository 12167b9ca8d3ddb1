/** The client side of `GET logs`. The client imports this module lazily, so that programs can bundle it apart. */
import type { Clock } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude'
import { createParser } from 'eventsource-parser'
import { FleetApiError, isTransientError } from './errors.ts'
import { type LogStreamQuery, logEvent, type ServerLogEvent } from './log-routes.ts'
import { createRepeatFilter } from './repeat-filter.ts'
import type { RouteCaller, RouteReply } from './route-caller.ts'
import { routes } from './routes.ts'

/**
 * `lines`: oldest first. `gap`: lines of this machine are missing, and why. `synced`: all past lines have been sent.
 * `destroyed`: the one unit that was followed is gone, and the stream ends. `disconnected`: the client connects again.
 */
export type LogStreamEvent =
  | Exclude<ServerLogEvent, { readonly kind: 'position' }>
  | { readonly kind: 'disconnected'; readonly error: FleetApiError }

type LogSource = { readonly endpoint: string; readonly caller: RouteCaller; readonly clock: Clock | undefined }

const reconnectDelayMs = 1000

export async function* streamLogEvents(
  { endpoint, caller, clock = systemClock }: LogSource,
  query: LogStreamQuery,
  signal: AbortSignal | undefined,
): AsyncGenerator<LogStreamEvent> {
  const repeats = createRepeatFilter()
  const positions = new Map<string, number>()
  let syncedAtMs: number | undefined
  while (signal?.aborted !== true) {
    // Also closes the connection when the caller leaves its loop.
    const connection = new AbortController()
    signal?.addEventListener('abort', () => connection.abort(), { signal: connection.signal })
    const resume = [...positions].map(([machineId, atMs]) => ({ machineId, atMs }))
    const input = syncedAtMs === undefined ? query : { ...query, lines: 0, sinceMs: syncedAtMs, resume }
    repeats.reopen()
    try {
      for await (const event of eventsOf(await caller.send(routes.streamLogs, { input, signal: connection.signal }))) {
        if (event.kind === 'position') positions.set(event.machineId, event.resumeMs)
        else if (event.kind === 'lines' && syncedAtMs !== undefined)
          yield { kind: 'lines', lines: event.lines.filter(repeats.isNew) }
        else yield event
        if (event.kind === 'destroyed' || (event.kind === 'synced' && query.follow !== true)) return
        if (event.kind === 'synced') syncedAtMs ??= event.nowMs
      }
      throw new FleetApiError('fleet-api/unreachable', `fleetd at ${endpoint} closed the log stream`)
    } catch (error) {
      if (connection.signal.aborted) return
      if (syncedAtMs === undefined || !isTransientError(error)) throw error
      yield { kind: 'disconnected', error }
    } finally {
      connection.abort()
    }
    await clock.sleep(reconnectDelayMs, signal)
  }
}

async function* eventsOf({ stream, decode }: RouteReply): AsyncGenerator<ServerLogEvent> {
  const texts: string[] = []
  // A newer daemon may send other kinds of events, under a name of their own.
  const parser = createParser({ onEvent: ({ event, data }) => event === undefined && texts.push(data) })
  const decoder = new TextDecoder()
  for await (const chunk of stream ?? []) {
    parser.feed(decoder.decode(chunk, { stream: true }))
    for (const text of texts.splice(0)) yield decode(logEvent, text)
  }
}

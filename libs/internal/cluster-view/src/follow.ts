/** Keeps a replica current from one watch, and knows whether it is. */
import {
  type FleetClient,
  type FleetEvent,
  isFleetApiError,
  isTransientError,
  type WatchCursor,
} from '@cluster/fleet-api'
import { createEventMirror } from '@cluster/fleet-ops/internal'
import { type Clock, createTrigger, describeError } from '@cluster/prelude'
import type { Connection } from './connection.ts'
import { isStoreAway } from './read-error.ts'

type FollowOptions = {
  readonly fleet: FleetClient
  readonly clock: Clock
  /** Called after each batch, and when the connection changes. */
  readonly onChange: () => void
}

type Failure = Omit<Extract<Connection, { readonly lines: unknown }>, 'lastLiveAtMs'>

const retryMs = 2000
/** A resumed session that catches up within this time shows no warning, which would only flash. */
const catchUpMs = 1000

/** Nothing is sent before `run` is called. */
export function createFollower({ fleet, clock, onChange }: FollowOptions) {
  const replica = createEventMirror()
  const resumed = createTrigger(clock)
  let connection: Connection = { kind: 'loading' }
  let lastLiveAtMs: number | undefined
  let serverOffsetMs = 0
  let cursor: WatchCursor | undefined
  let isPaused = false
  let watching: AbortController | undefined

  const setConnection = (next: Connection): void => {
    connection = next
    onChange()
  }
  const fail = (failure: Failure): void => setConnection({ ...failure, lastLiveAtMs })

  const take = (event: FleetEvent): void => {
    replica.take(event)
    if (event.kind === 'disconnected') fail(failureOf(event.error))
    else if (event.kind === 'store-away') fail(storeAway(event.reasons))
    else if (event.kind === 'synced') {
      cursor = event.cursor
      lastLiveAtMs = clock.nowMs()
      serverOffsetMs = (event.nowMs ?? lastLiveAtMs) - lastLiveAtMs
      setConnection({ kind: 'live' })
    }
  }

  async function warnIfSlow(signal: AbortSignal): Promise<void> {
    await clock.sleep(catchUpMs, signal)
    if (!signal.aborted && connection.kind === 'paused') fail({ kind: 'paused', lines: [] })
  }

  async function watch(signal: AbortSignal): Promise<void> {
    replica.dropBatch()
    if (connection.kind === 'paused') void warnIfSlow(signal)
    try {
      for await (const event of fleet.watch({ signal, withDetails: true, after: cursor }))
        if (!signal.aborted) take(event)
    } catch (error) {
      if (signal.aborted) return
      // The error may be about the cursor, which another try would send again.
      if (!isTransientError(error)) cursor = undefined
      fail(failureOf(error))
      await clock.sleep(retryMs, signal)
    }
  }

  return {
    data: replica.data,
    connection: (): Connection => connection,
    /** fleetd's time, in milliseconds since the Unix epoch. */
    serverNowMs: (): number => clock.nowMs() + serverOffsetMs,
    lastLiveAtMs: (): number | undefined => lastLiveAtMs,
    isPaused: (): boolean => isPaused,
    setPaused(next: boolean): void {
      isPaused = next
      if (isPaused) watching?.abort()
      else resumed.notify()
      setConnection(isPaused && connection.kind === 'live' ? { kind: 'paused' } : connection)
    },
    /** Follows the cluster until the signal fires. Never rejects. */
    async run(signal: AbortSignal): Promise<void> {
      signal.addEventListener('abort', () => watching?.abort(), { once: true })
      while (!signal.aborted) {
        watching = new AbortController()
        await (isPaused ? resumed.wait(3_600_000, signal) : watch(watching.signal))
      }
    },
  }
}

const storeAway = (reasons: readonly string[] = []): Failure => ({
  kind: 'store-away',
  lines: ['fleetd answers, but cannot reach its store', ...reasons, 'see what is wrong with: fleetctl status'],
})

function failureOf(error: unknown): Failure {
  const { code, answer } = isFleetApiError(error) ? error : { code: undefined, answer: undefined }
  if (isStoreAway(error)) return storeAway(answer?.reasons)
  const isRefused = code === 'fleet-api/session-ended' || answer?.status === 401 || answer?.status === 403
  const [first = '', ...others] = describeError(error)
  // A refusal's own message says what to do; the method, path and status would only hide that.
  return isRefused
    ? { kind: 'refused', lines: [answer?.message || first, ...others] }
    : { kind: 'disconnected', lines: [first, ...others] }
}

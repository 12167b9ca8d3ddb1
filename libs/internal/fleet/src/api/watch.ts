/**
 * `watch`, an extension of fleet's API: changes of units, states and machines as server-sent events. A client that
 * resumes with `Last-Event-ID` gets the changes since then, or `reset` and a full snapshot if the ID is too old.
 * With `details=true`, the events come from `detail-feed.ts`.
 */

import { decideAccess } from '@cluster/auth'
import { fleetAccessRules } from '@cluster/auth/internal'
import { renderServerSentEvent, type ServerEvent } from '@cluster/fleet-api'
import { getHeader } from '@cluster/http'
import { describeError } from '@cluster/prelude'
import type { ClusterView } from '../registry/cluster-view.ts'
import { authenticate, reauthorizeEveryMs } from './access.ts'
import type { ChangedEntity, ChangeFeed } from './change-feed.ts'
import type { ApiContext, DetailFeed, Feeds, RouteHandler } from './context.ts'
import { batchIntervalMs } from './detail-feed.ts'
import { toFleetMachine } from './machines.ts'
import { customReply, errorReply } from './reply.ts'
import { toFleetUnitState } from './states.ts'
import { toFleetUnit } from './units.ts'

/** Interval of keep-alive comments. Proxies close a connection that is idle for a minute. */
const keepAliveMs = 15_000
/** With details, `synced` takes their place. It is more frequent, because it tells a client how old its data is. */
const syncedEveryMs = 5000

export const watchCluster: RouteHandler<'watch'> = (context, { input, request, signal, nextTurn }) => {
  const { openFeeds, nowMs } = context
  if (openFeeds === undefined) return errorReply(404, '')
  const after = getHeader(request.headers, 'Last-Event-ID') ?? input.after ?? ''
  const withDetails = input.details === 'true'
  if (!withDetails && !/^\d{0,15}$/.test(after)) return errorReply(400, 'Last-Event-ID is the ID of an event')
  let authorizedAtMs = nowMs()
  const mayRead = async (): Promise<boolean> => {
    // The clock may have been set back.
    if (Math.abs(nowMs() - authorizedAtMs) < reauthorizeEveryMs) return true
    authorizedAtMs = nowMs()
    // If the store is unreachable, keep the stream open: no new events can leak meanwhile.
    const caller = await authenticate(context, request).catch(() => undefined)
    return caller === undefined || decideAccess(caller, { action: 'read' }, fleetAccessRules).kind === 'allow'
  }
  const storeAway = ({ changes }: Feeds): string | undefined => {
    if (context.isServing() && changes.view() !== undefined) return undefined
    const trouble = context.trouble()
    return renderServerSentEvent({ kind: 'store-away', reasons: trouble === undefined ? [] : describeError(trouble) })
  }
  const stream = async function* (): AsyncGenerator<string> {
    // The feeds must also stop when this stream ends by itself.
    const ended = new AbortController()
    if (signal.aborted) return
    signal.addEventListener('abort', () => ended.abort(), { signal: ended.signal })
    try {
      const feeds = await openFeeds(ended.signal)
      const client = { ...context, after, mayRead, storeAway: () => storeAway(feeds), signal: ended.signal, nextTurn }
      yield* withDetails ? detailedEvents(feeds.details, client) : events(feeds.changes, client)
    } finally {
      ended.abort()
    }
  }
  return customReply(stream(), { headers: [['Cache-Control', 'no-store']] })
}

type WatchClient = Pick<ApiContext, 'nowMs' | 'clock'> & {
  /** The ID of the last event that the client has; `''` if it has none. */
  readonly after: string
  readonly mayRead: () => Promise<boolean>
  /** The event `store-away`, if that is so. */
  readonly storeAway: () => string | undefined
  readonly signal: AbortSignal
  readonly nextTurn: () => Promise<void>
}

async function* detailedEvents(feed: DetailFeed, client: WatchClient): AsyncGenerator<string> {
  const { nowMs, mayRead, storeAway, signal } = client
  const trigger = feed.follow(signal)
  let seen = client.after
  while (!signal.aborted && (await mayRead())) {
    await client.nextTurn()
    const away = storeAway()
    const batch = away === undefined ? feed.since(seen) : undefined
    if (away !== undefined) yield away
    if (batch !== undefined) {
      const all = [...batch.events, renderServerSentEvent({ kind: 'synced', nowMs: Math.floor(nowMs()) }, batch.id)]
      yield* sendInChunks(all, client)
      seen = batch.id
    }
    await trigger.wait(syncedEveryMs, signal)
  }
}

/** A chunk is a copy that stays in memory until its client has read it, and one event can have a whole unit file. */
const chunkLengthMax = 64 * 1024

/** Joins events into chunks. A chunk ends with the event that makes it reach the limit. */
export function* joinIntoChunks(rendered: Iterable<string>): Generator<string> {
  let chunk = ''
  for (const event of rendered) {
    chunk += event
    if (chunk.length < chunkLengthMax) continue
    yield chunk
    chunk = ''
  }
  if (chunk !== '') yield chunk
}

async function* events(feed: ChangeFeed, client: WatchClient): AsyncGenerator<string> {
  const { after, clock, mayRead, storeAway, signal } = client
  const trigger = feed.follow(signal)
  let seen = after === '' ? undefined : Number(after)
  let hasSynced = false
  while (!signal.aborted && (await mayRead())) {
    await client.nextTurn()
    const away = storeAway()
    const view = away === undefined ? feed.view() : undefined
    // If the client's last revision is ahead of ours, it came from another store, so the client needs a snapshot.
    const isKnown = view !== undefined && seen !== undefined && seen <= view.revision
    const changes = isKnown ? feed.since(seen ?? 0) : undefined
    if (view === undefined) yield away ?? ''
    else if (changes?.length === 0 && hasSynced) yield ': nothing new\n\n'
    else if (changes !== undefined) yield* sendInChunks(renderBatch(view, changes, String(seen)), client)
    else yield* sendInChunks(renderBatch(view, snapshot(view), ''), client)
    seen = view?.revision ?? seen
    hasSynced = view !== undefined
    await clock.sleep(batchIntervalMs, signal)
    await trigger.wait(keepAliveMs, signal)
  }
}

function* snapshot({ units, states, machines }: ClusterView): Generator<PendingEvent> {
  yield { kind: 'reset' }
  for (const machine of machines.keys()) yield { kind: 'machine', machine }
  for (const unit of units.keys()) yield { kind: 'unit', unit }
  for (const [unit, by] of states) for (const machine of by.keys()) yield { kind: 'state', unit, machine }
}

type PendingEvent = ChangedEntity | { readonly kind: 'reset' }

/**
 * One batch of events, closed by `synced`. Only that event has the new revision as its ID, so a client that is cut off
 * inside a batch resumes with the previous ID and gets the whole batch again.
 */
function* renderBatch(view: ClusterView, batch: Iterable<PendingEvent>, idBefore: string): Generator<string> {
  for (const pending of batch) yield renderServerSentEvent(eventOf(view, pending), idBefore)
  yield renderServerSentEvent({ kind: 'synced' }, String(view.revision))
}

async function* sendInChunks(rendered: Iterable<string>, { nextTurn }: WatchClient): AsyncGenerator<string> {
  for (const chunk of joinIntoChunks(rendered)) {
    yield chunk
    if (chunk.length >= chunkLengthMax) await nextTurn()
  }
}

/** The event for a change: the current value as in lists, or `…-gone` if the entity no longer exists. */
function eventOf(view: ClusterView, pending: PendingEvent): ServerEvent {
  switch (pending.kind) {
    case 'reset':
      return pending
    case 'unit': {
      const unit = view.units.get(pending.unit)
      return unit === undefined
        ? { kind: 'unit-gone', name: pending.unit }
        : { kind: 'unit', unit: toFleetUnit(view, unit, 'list') }
    }
    case 'state': {
      const state = view.states.get(pending.unit)?.get(pending.machine)
      return state === undefined || !view.machines.has(pending.machine)
        ? { kind: 'state-gone', machineId: pending.machine, name: pending.unit }
        : { kind: 'state', state: toFleetUnitState(pending.unit, state) }
    }
    case 'machine': {
      const machine = view.machines.get(pending.machine)
      return machine === undefined
        ? { kind: 'machine-gone', machineId: pending.machine }
        : { kind: 'machine', machine: toFleetMachine(machine) }
    }
    default:
      return pending satisfies never
  }
}

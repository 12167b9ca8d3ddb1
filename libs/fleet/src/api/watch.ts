/**
 * `watch`: changes of units, states and machines as server-sent events. A client that comes back with `Last-Event-ID` is
 * told what changed meanwhile; one that was away for too long gets `reset`, and then everything. An addition to fleet's
 * API.
 */
import { setImmediate } from 'node:timers/promises'
import { decide, fleetRules } from '@cluster/auth'
import { encodeMachine, encodeUnit, encodeUnitState } from '@cluster/fleet-api'
import { type JsonValue, renderGoJson } from '@cluster/go-text'
import { type HttpRequest, type HttpResponse, headerOf } from '@cluster/http'
import type { ClusterView } from '../registry/cluster-view.ts'
import { callerOf } from './access.ts'
import { errorAnswer } from './answers.ts'
import type { Changed, ChangeFeed } from './change-feed.ts'
import type { ApiContext } from './context.ts'
import { wireMachine } from './machines.ts'
import { wireState } from './states.ts'
import { wireUnit } from './units.ts'

/** A quiet stream says so often that it is alive: proxies cut what is silent for a minute. */
const aliveMs = 15_000

/** Whoever may no longer read is told nothing more from then on. */
const judgeEveryMs = 5000

export function watchCluster(context: ApiContext, request: HttpRequest): HttpResponse {
  const { feed, nowMs } = context
  if (feed === undefined) return errorAnswer(404, '')
  const after = headerOf(request.headers, 'Last-Event-ID') ?? request.query.get('after') ?? ''
  if (!/^\d{0,15}$/.test(after)) return errorAnswer(400, 'Last-Event-ID is the ID of an event')
  let judgedMs = nowMs()
  const mayRead = async (): Promise<boolean> => {
    // The clock may have been set back.
    if (Math.abs(nowMs() - judgedMs) < judgeEveryMs) return true
    judgedMs = nowMs()
    // While the store is away, there is nothing new to tell.
    const caller = await callerOf(context, request).catch(() => undefined)
    return caller === undefined || decide(caller, { action: 'read' }, fleetRules).kind === 'allow'
  }
  return {
    status: 200,
    headers: [
      ['Content-Type', 'text/event-stream'],
      ['Cache-Control', 'no-store'],
    ],
    body: events(feed, after === '' ? undefined : Number(after), mayRead, request.signal),
  }
}

async function* events(
  feed: ChangeFeed,
  after: number | undefined,
  mayRead: () => Promise<boolean>,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const trigger = feed.follow(signal)
  let seen = after
  let hasSynced = false
  while (!signal.aborted && (await mayRead())) {
    const view = feed.view()
    // A revision from the future is of another store.
    const isKnown = view !== undefined && seen !== undefined && seen <= view.revision
    const changes = isKnown ? feed.since(seen ?? 0) : undefined
    if (view === undefined) yield ': the store is away\n\n'
    else if (changes?.length === 0 && hasSynced) yield ': nothing new\n\n'
    else if (changes !== undefined) yield* eventsOf(view, changes, String(seen))
    else yield* eventsOf(view, [{ kind: 'reset' }, ...everything(view)], '')
    seen = view?.revision ?? seen
    hasSynced ||= view !== undefined
    await trigger.wait(aliveMs, signal)
  }
}

const everything = ({ units, states, machines }: ClusterView): readonly Changed[] => [
  ...Array.from(machines.keys(), (machine) => ({ kind: 'machine', machine }) as const),
  ...Array.from(units.keys(), (unit) => ({ kind: 'unit', unit }) as const),
  ...[...states].flatMap(([unit, by]) =>
    Array.from(by.keys(), (machine) => ({ kind: 'state', unit, machine }) as const),
  ),
]

/** So many events are made without a pause: a cluster has thousands, and heartbeats must not wait. */
const batchSize = 500

type Told = Changed | { readonly kind: 'reset' | 'synced' }

/**
 * One batch of events, closed by `synced`. Only that event has the new revision as its ID, so a client that is cut off
 * inside a batch resumes with the previous ID and gets the whole batch again.
 */
async function* eventsOf(view: ClusterView, batch: readonly Told[], idBefore: string): AsyncGenerator<string> {
  const all: readonly Told[] = [...batch, { kind: 'synced' }]
  for (let at = 0; at < all.length; at += batchSize) {
    if (at > 0) await setImmediate()
    const events = all.slice(at, at + batchSize).map((told, index) => {
      const [name, data] = nowOf(view, told)
      const id = at + index === all.length - 1 ? view.revision : idBefore
      return `event: ${name}\nid: ${id}\ndata: ${renderGoJson(data)}\n\n`
    })
    yield events.join('')
  }
}

/** How a thing is now, as its list has it; `…-gone` with its name when it is there no more. */
function nowOf(view: ClusterView, told: Told): readonly [event: string, data: JsonValue] {
  switch (told.kind) {
    case 'reset':
    case 'synced':
      return [told.kind, {}]
    case 'unit': {
      const unit = view.units.get(told.unit)
      return unit === undefined
        ? ['unit-gone', { name: told.unit }]
        : ['unit', encodeUnit(wireUnit(view, unit, 'list'))]
    }
    case 'state': {
      const state = view.states.get(told.unit)?.get(told.machine)
      return state === undefined || !view.machines.has(told.machine)
        ? ['state-gone', { machineID: told.machine, name: told.unit }]
        : ['state', encodeUnitState(wireState(told.unit, state))]
    }
    case 'machine': {
      const machine = view.machines.get(told.machine)
      return machine === undefined
        ? ['machine-gone', { id: told.machine }]
        : ['machine', encodeMachine(wireMachine(machine))]
    }
    default:
      return told satisfies never
  }
}

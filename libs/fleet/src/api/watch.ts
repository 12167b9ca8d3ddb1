/**
 * `watch`: changes of units, states and machines as server-sent events. A client that comes back with `Last-Event-ID` is
 * told what changed meanwhile; one that was away for too long gets `reset`, and then everything. An addition to fleet's
 * API.
 */
import { setImmediate } from 'node:timers/promises'
import { decide, fleetRules } from '@cluster/auth'
import { renderEvent, type ServerEvent } from '@cluster/fleet-api'
import { headerOf } from '@cluster/http'
import type { ClusterView } from '../registry/cluster-view.ts'
import { callerOf } from './access.ts'
import type { Changed, ChangeFeed } from './change-feed.ts'
import type { RouteHandler } from './context.ts'
import { wireMachine } from './machines.ts'
import { customReply, errorReply } from './reply.ts'
import { wireState } from './states.ts'
import { wireUnit } from './units.ts'

/** A quiet stream says so often that it is alive: proxies cut what is silent for a minute. */
const aliveMs = 15_000

/** Whoever may no longer read is told nothing more from then on. */
const judgeEveryMs = 5000

export const watchCluster: RouteHandler<'watch'> = (context, { input, request, signal }) => {
  const { feed, nowMs } = context
  if (feed === undefined) return errorReply(404, '')
  const after = headerOf(request.headers, 'Last-Event-ID') ?? input.after ?? ''
  if (!/^\d{0,15}$/.test(after)) return errorReply(400, 'Last-Event-ID is the ID of an event')
  let judgedMs = nowMs()
  const mayRead = async (): Promise<boolean> => {
    // The clock may have been set back.
    if (Math.abs(nowMs() - judgedMs) < judgeEveryMs) return true
    judgedMs = nowMs()
    // While the store is away, there is nothing new to tell.
    const caller = await callerOf(context, request).catch(() => undefined)
    return caller === undefined || decide(caller, { action: 'read' }, fleetRules).kind === 'allow'
  }
  const stream = events(feed, after === '' ? undefined : Number(after), mayRead, signal)
  return customReply(stream, { headers: [['Cache-Control', 'no-store']] })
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
      const id = at + index === all.length - 1 ? String(view.revision) : idBefore
      return renderEvent(nowOf(view, told), id)
    })
    yield events.join('')
  }
}

/** How a thing is now, as its list has it; `…-gone` with its name when it is there no more. */
function nowOf(view: ClusterView, told: Told): ServerEvent {
  switch (told.kind) {
    case 'reset':
    case 'synced':
      return { kind: told.kind }
    case 'unit': {
      const unit = view.units.get(told.unit)
      return unit === undefined
        ? { kind: 'unit-gone', name: told.unit }
        : { kind: 'unit', unit: wireUnit(view, unit, 'list') }
    }
    case 'state': {
      const state = view.states.get(told.unit)?.get(told.machine)
      return state === undefined || !view.machines.has(told.machine)
        ? { kind: 'state-gone', machineId: told.machine, name: told.unit }
        : { kind: 'state', state: wireState(told.unit, state) }
    }
    case 'machine': {
      const machine = view.machines.get(told.machine)
      return machine === undefined
        ? { kind: 'machine-gone', machineId: told.machine }
        : { kind: 'machine', machine: wireMachine(machine) }
    }
    default:
      return told satisfies never
  }
}

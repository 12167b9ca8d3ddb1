/** A view answers one question of a screen, again whenever its answer may have changed. */
import type { FleetClient } from '@cluster/fleet-api'
import type { Clock } from '@cluster/prelude'
import type { Activity } from './activity.ts'
import type { Cluster } from './cluster.ts'
import type { Connection } from './connection.ts'

export type ViewContext = {
  readonly fleet: FleetClient
  readonly clock: Clock
  /** Fires when the subscription ends. */
  readonly signal: AbortSignal
  /** The cluster now and after each change, at most ten times a second; also every second without one, for ages. */
  readonly clusters: () => AsyncIterable<Cluster>
  /** The state of the connection now and after each change. */
  readonly connections: () => AsyncIterable<Connection>
  /** A signal that fires when the session is paused, as in a hidden tab. `clusters` yields nothing during a pause. */
  readonly pauseSignal: () => AbortSignal
  readonly activity: Pick<Activity, 'list'>
}

/**
 * Yields JSON values: no `Map`, and no `undefined` in an array. The session drops a value that equals the one before. If
 * a view throws, its subscriber gets the error, and the view is started again after a pause.
 */
export type View<Query, Value> = (context: ViewContext, query: Query) => AsyncIterable<Value>

/** A view that is a function of the cluster. */
export const computedView = <Query, Value>(compute: (cluster: Cluster, query: Query) => Value): View<Query, Value> =>
  async function* ({ clusters }, query) {
    for await (const cluster of clusters()) yield compute(cluster, query)
  }

/**
 * A view whose computation is long. `compute` yields after each small piece of work, with a partial value or
 * `undefined`, and last the complete value. Partial values are shown only until the first complete one exists.
 */
export const slicedView = <Query, Value>(
  compute: (cluster: Cluster, query: Query) => Iterable<Value | undefined>,
): View<Query, Value> =>
  async function* ({ clusters, clock, signal }, query) {
    let hasCompleted = false
    for await (const cluster of clusters()) {
      let [last, sinceMs]: [Value | undefined, number] = [undefined, clock.monotonicMs()]
      for (const step of compute(cluster, query)) {
        last = step ?? last
        if (clock.monotonicMs() - sinceMs < sliceMs) continue
        if (!hasCompleted && last !== undefined) yield last
        await clock.sleep(0, signal)
        if (signal.aborted) return
        sinceMs = clock.monotonicMs()
      }
      hasCompleted = true
      if (last !== undefined) yield last
    }
  }

/** A sliced view lets other views and events have their turn this often. */
const sliceMs = 20

/** Lets a costly view rest after each round, for nine times as long as the round took, up to 10 s. */
export const backgroundView =
  <Query, Value>(view: View<Query, Value>): View<Query, Value> =>
  (context, query) => {
    const { clock, signal } = context
    async function* clusters(): AsyncGenerator<Cluster> {
      for await (const cluster of context.clusters()) {
        const startMs = clock.monotonicMs()
        yield cluster
        await clock.sleep(Math.min(restMsMax, 9 * (clock.monotonicMs() - startMs)), signal)
      }
    }
    return view({ ...context, clusters }, query)
  }

const restMsMax = 10_000

/** A view of something that the event stream does not carry. It asks fleetd every `intervalMs`. */
export const polledView = <Query, Value>(
  intervalMs: number,
  read: (context: ViewContext & { readonly cluster: Cluster }, query: Query) => Promise<Value>,
): View<Query, Value> =>
  async function* (context, query) {
    for await (const cluster of context.clusters()) {
      yield await read({ ...context, cluster }, query)
      await context.clock.sleep(intervalMs, context.signal)
    }
  }

type Poll<Query, Reply> = {
  /** The least time between two requests. A slow one is followed by ten times its own duration. */
  readonly intervalMs: number
  readonly read: (context: ViewContext & { readonly cluster: Cluster }, query: Query) => Promise<Reply>
  /** A reply serves only while this stays the same. Default: it serves all queries. */
  readonly keyOf?: (cluster: Cluster, query: Query) => unknown
}

/**
 * A view of the cluster together with a reply that the event stream does not carry. A session's subscriptions share the
 * reply, so that typing a filter sends no requests.
 */
export function joinedView<Query, Reply, Value>(
  { intervalMs, read, keyOf }: Poll<Query, Reply>,
  compute: (cluster: Cluster, reply: Reply, query: Query) => Value,
): View<Query, Value> {
  const replies = new WeakMap<FleetClient, { readonly key: unknown; readonly reply: Reply; readonly dueMs: number }>()
  return async function* (context, query) {
    const { fleet, clock, clusters } = context
    for await (const cluster of clusters()) {
      const [key, startMs] = [keyOf?.(cluster, query), clock.monotonicMs()]
      let known = replies.get(fleet)
      if (known === undefined || known.key !== key || startMs >= known.dueMs) {
        const reply = await read({ ...context, cluster }, query)
        known = { key, reply, dueMs: startMs + Math.max(intervalMs, 10 * (clock.monotonicMs() - startMs)) }
        replies.set(fleet, known)
      }
      yield compute(cluster, known.reply, query)
    }
  }
}

/** A view whose code is loaded at its first use, so that the first screen does not wait for it. */
export const lazyView = <Query, Value>(load: () => Promise<View<Query, Value>>): View<Query, Value> =>
  async function* (context, query) {
    const view = await load().catch((cause: unknown) => {
      throw new Error('a part of the console could not be loaded; fleetd may have been upgraded, so reload the page', {
        cause,
      })
    })
    yield* view(context, query)
  }

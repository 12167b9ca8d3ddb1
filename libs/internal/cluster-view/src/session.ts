/** One connection to fleetd, with a replica of the cluster and any number of subscriptions to views. */
import type { FleetClient } from '@cluster/fleet-api'
import {
  type Clock,
  createHandle,
  createTrigger,
  escapeControlCharacters,
  type Handle,
  systemClock,
  type Trigger,
} from '@cluster/prelude'
import type { Action, ActionResult } from './actions.ts'
import { createActivity } from './activity.ts'
import { type Cluster, createClusterReader, tickMs } from './cluster.ts'
import { createFollower } from './follow.ts'
import { describeReadError } from './read-error.ts'
import type { View } from './view.ts'
import { type QueryOf, type ValueOf, type ViewName, views } from './views.ts'

export type SessionOptions = {
  readonly fleet: FleetClient
  /** Paces the views. Default: real time. */
  readonly clock?: Clock | undefined
}

/** A new value of a view, or why there is none. In a value, control and direction characters are escaped. */
export type ViewUpdate<Value> = { readonly value: Value } | { readonly error: readonly string[] }

export type Session = Handle & {
  /** Calls the listener with each new value of a view. Returns the function that ends the subscription. */
  readonly subscribe: <Name extends ViewName>(
    name: Name,
    query: QueryOf<Name>,
    listener: (update: ViewUpdate<ValueOf<Name>>) => void,
  ) => () => void
  /** Asks fleetd for a change. Refused while the data is not live. Never rejects. */
  readonly act: (action: Action) => Promise<ActionResult>
  /**
   * Closes the connection and holds the views, or resumes where it has left off. A hidden tab pauses, because a browser
   * has only six connections to a host for all its tabs.
   */
  readonly setPaused: (isPaused: boolean) => void
}

const updateIntervalMs = 100
const retryMs = 2000

/** Starts to follow the cluster. Failures do not throw: the view `connection` reports them. */
export function openSession({ fleet, clock = systemClock }: SessionOptions): Session {
  const closing = new AbortController()
  const triggers = new Set<Trigger>()
  const subscriptions = new Set<AbortController>()
  const readCluster = createClusterReader()

  let pausing = new AbortController()
  const pauseSignal = (): AbortSignal => pausing.signal

  const notify = (): void => {
    for (const trigger of triggers) trigger.notify()
  }
  const follower = createFollower({ fleet, clock, onChange: notify })
  const activity = createActivity({ fleet, clock, signal: closing.signal }, notify, follower.lastLiveAtMs)
  const cluster = (): Cluster | undefined => {
    const data = follower.data()
    return data && readCluster(data, follower.serverNowMs())
  }

  /** Yields `read()` now and after each change. A consumer that is slow gets a pause of twice its time. */
  async function* changesOf<Value>(
    read: () => Value | undefined,
    signal: AbortSignal,
    minimumIntervalMs: (value: Value) => number = () => updateIntervalMs,
  ): AsyncGenerator<Value> {
    const trigger = createTrigger(clock)
    triggers.add(trigger)
    try {
      while (!signal.aborted) {
        const [startMs, value] = [clock.monotonicMs(), read()]
        if (value !== undefined) {
          yield value
          const pauseMs = Math.max(minimumIntervalMs(value), 2 * (clock.monotonicMs() - startMs))
          await clock.sleep(Math.min(tickMs, pauseMs), signal)
        }
        await trigger.wait(tickMs, signal)
      }
    } finally {
      triggers.delete(trigger)
    }
  }

  async function runView<Query, Value>(
    view: View<Query, Value>,
    query: Query,
    listener: (update: ViewUpdate<Value>) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const clusters = () => changesOf(() => (follower.isPaused() ? undefined : cluster()), signal)
    // The first screen waits for the change from `loading` to `live`.
    const connections = () =>
      changesOf(follower.connection, signal, ({ kind }) => (kind === 'loading' ? 0 : updateIntervalMs))
    let last: string | undefined
    const emit = (update: ViewUpdate<Value>): void => {
      const json = JSON.stringify(update, escapeStrings)
      if (json !== last && !signal.aborted) listener(JSON.parse(json))
      last = json
    }
    while (!signal.aborted) {
      try {
        for await (const value of view({ fleet, clock, signal, clusters, connections, pauseSignal, activity }, query))
          emit({ value })
        return
      } catch (error) {
        emit({ error: describeReadError(error, cluster()) })
        await clock.sleep(retryMs, signal)
      }
    }
  }

  const following = follower.run(closing.signal)
  return {
    subscribe(name, query, listener) {
      const subscription = new AbortController()
      subscriptions.add(subscription)
      // The compiler cannot correlate `name` with the entry of the table.
      const view = views[name] as View<typeof query, ValueOf<typeof name>>
      void runView(view, query, listener, subscription.signal)
      return () => {
        subscriptions.delete(subscription)
        subscription.abort()
      }
    },
    act: (action) => activity.run(action, cluster(), follower.connection().kind === 'live'),
    setPaused(isPaused) {
      if (isPaused) pausing.abort()
      else if (pausing.signal.aborted) pausing = new AbortController()
      follower.setPaused(isPaused)
    },
    ...createHandle(async () => {
      for (const each of [closing, ...subscriptions]) each.abort()
      await following
    }),
  }
}

/** Agents and deployers write many of the strings in a view. Line breaks are kept, for the texts of units. */
const escapeStrings = (_key: string, value: unknown): unknown =>
  typeof value !== 'string'
    ? value
    : value.includes('\n')
      ? value.split('\n').map(escapeControlCharacters).join('\n')
      : escapeControlCharacters(value)

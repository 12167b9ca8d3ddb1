/** One connection to fleetd, with a replica of the cluster and any number of subscriptions to views. */
import { type FleetClient, isTransientError } from '@cluster/fleet-api/browser'
import { readClusterFacts } from '@cluster/fleet-ops'
import { type Clock, createTrigger, describeError, escapeControlCharacters, type Trigger } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { defaultBrakePolicy, defaultPolicy } from '@cluster/scheduler'
import type { Action, ActionResult } from './actions.ts'
import { createActivity } from './activity.ts'
import { type Cluster, createClusterReader, tickMs } from './cluster.ts'
import type { Connection } from './connection.ts'
import { createReplica } from './replica.ts'
import type { View } from './view.ts'
import { type QueryOf, type ValueOf, type ViewName, views } from './views.ts'

export type SessionOptions = {
  readonly fleet: FleetClient
  /** Paces the views. Default: real time. */
  readonly clock?: Clock | undefined
}

/** A new value of a view, or why there is none. In a value, control and direction characters are escaped. */
export type ViewUpdate<Value> = { readonly value: Value } | { readonly error: readonly string[] }

export type Session = AsyncDisposable & {
  /** Calls the listener with each new value of a view. Returns the function that ends the subscription. */
  readonly subscribe: <Name extends ViewName>(
    name: Name,
    query: QueryOf<Name>,
    listener: (update: ViewUpdate<ValueOf<Name>>) => void,
  ) => () => void
  /** Asks fleetd for a change. Refused while the data is not live. Never rejects. */
  readonly act: (action: Action) => Promise<ActionResult>
}

const updateIntervalMs = 100
const retryMs = 2000

/** Starts to follow the cluster. Failures do not throw: the view `connection` reports them. */
export function openSession({ fleet, clock = systemClock }: SessionOptions): Session {
  const closing = new AbortController()
  const replica = createReplica()
  const triggers = new Set<Trigger>()
  const subscriptions = new Set<AbortController>()
  let connection: Connection = { kind: 'loading' }
  let serverOffsetMs = 0
  const readCluster = createClusterReader()

  const notify = (): void => {
    for (const trigger of triggers) trigger.notify()
  }
  const activity = createActivity({ fleet, clock, signal: closing.signal }, notify)
  const setConnection = (next: Connection): void => {
    connection = next
    notify()
  }
  const fail = (kind: 'store-away' | 'disconnected' | 'refused', error: unknown): void => {
    const lastLiveAtMs =
      connection.kind === 'live' ? clock.nowMs() : connection.kind === 'loading' ? undefined : connection.lastLiveAtMs
    setConnection({ kind, lines: describeError(error), lastLiveAtMs })
  }
  const cluster = (): Cluster | undefined => {
    const data = replica.data()
    return data && readCluster(data, clock.nowMs() + serverOffsetMs)
  }

  async function follow({ signal }: AbortController): Promise<void> {
    while (!signal.aborted) {
      try {
        for await (const event of fleet.watch({ signal })) {
          replica.take(event)
          if (event.kind === 'synced') setConnection({ kind: 'live' })
          else if (event.kind === 'disconnected') fail('disconnected', event.error)
        }
      } catch (error) {
        fail(isTransientError(error) ? 'disconnected' : 'refused', error)
        await clock.sleep(retryMs, signal)
      }
    }
  }

  async function pollDetails({ signal }: AbortController): Promise<void> {
    while (!signal.aborted) {
      const facts = await readClusterFacts({ fleet, signal, clock }).catch(() => undefined)
      if (facts !== undefined && 'units' in facts) {
        serverOffsetMs = 0
        replica.setDetails(
          {
            ...facts,
            name: 'cluster',
            servedBy: undefined,
            version: undefined,
            leaderVersion: undefined,
            policy: defaultPolicy,
            brakePolicy: defaultBrakePolicy,
            unconfirmedMachines: [],
          },
          facts.knownMachines,
        )
        notify()
      }
      await clock.sleep(tickMs, signal)
    }
  }

  /** Yields `read()` now and after each change. A consumer that is slow gets a pause of twice its time. */
  async function* changesOf<Value>(read: () => Value | undefined, signal: AbortSignal): AsyncGenerator<Value> {
    const trigger = createTrigger(clock)
    triggers.add(trigger)
    try {
      while (!signal.aborted) {
        const [startMs, value] = [clock.monotonicMs(), read()]
        if (value !== undefined) {
          yield value
          await clock.sleep(Math.min(tickMs, Math.max(updateIntervalMs, 2 * (clock.monotonicMs() - startMs))), signal)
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
    const clusters = () => changesOf(cluster, signal)
    const connections = () => changesOf(() => connection, signal)
    let last: string | undefined
    const emit = (update: ViewUpdate<Value>): void => {
      const json = JSON.stringify(update, escapeStrings)
      if (json !== last && !signal.aborted) listener(JSON.parse(json))
      last = json
    }
    while (!signal.aborted) {
      try {
        for await (const value of view({ fleet, clock, signal, clusters, connections, activity }, query))
          emit({ value })
        return
      } catch (error) {
        emit({ error: describeError(error) })
        await clock.sleep(retryMs, signal)
      }
    }
  }

  const following = Promise.all([follow(closing), pollDetails(closing)])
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
    act: (action) => activity.run(action, connection.kind === 'live' ? cluster() : undefined),
    async [Symbol.asyncDispose]() {
      for (const each of [closing, ...subscriptions]) each.abort()
      await following
    },
  }
}

/** Agents and deployers write many of the strings in a view. Line breaks are kept, for the texts of units. */
const escapeStrings = (_key: string, value: unknown): unknown =>
  typeof value === 'string' ? value.replace(/[^\n]+/g, escapeControlCharacters) : value

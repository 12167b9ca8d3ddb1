/** The API without a daemon: answers from the store alone, for a client that can reach the store and no fleetd. */
import type { Handler } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { type Clock, silentLogger, silentMeter } from '@cluster/prelude'
import { defaultPolicy } from '@cluster/scheduler'
import { createEvents } from '../events.ts'
import { createKeyspace } from '../registry/keyspace.ts'
import { createRegistry } from '../registry/registry.ts'
import { loginsOf } from './access.ts'
import { createApi } from './router.ts'

export type StoreApiOptions = {
  readonly kv: Kv
  /** Where fleet keeps everything. */
  readonly prefix: string
  /** Stands in the `Server` header. */
  readonly version: string
  readonly clock: Clock
  /** Told of what keeps the store from answering; the client gets 500. */
  readonly onFailure: (error: unknown) => void
}

export function createStoreApi({ kv, prefix, version, clock, onFailure }: StoreApiOptions): Handler {
  const registry = createRegistry(kv, createKeyspace(prefix))
  return createApi({
    registry,
    readView: (_page, signal) => registry.readView(signal),
    // One page holds everything: each page would read the store again.
    tokenLimit: 65_535,
    policy: defaultPolicy,
    nowMs: clock.nowMs,
    events: { ...createEvents(silentLogger, silentMeter, clock), apiFailed: onFailure },
    logins: loginsOf(registry, clock),
    version,
    isServing: () => true,
    trouble: () => undefined,
    metricsText: undefined,
  })
}

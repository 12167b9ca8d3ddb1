/** The API without a daemon, served directly from the store. `fleetctl --driver=etcd` uses it. */

import type { Handler } from '@cluster/http/internal/portable'
import type { Kv } from '@cluster/kv'
import { type Clock, silentLogger, silentMeter } from '@cluster/prelude'
import { defaultBrakePolicy, defaultPolicy } from '@cluster/scheduler'
import { createFleetEvents } from '../events.ts'
import { createKeyspace } from '../registry/keyspace.ts'
import { createRegistry } from '../registry/registry.ts'
import { createAccessReader, createRegistryLoginLimiter } from './access.ts'
import type { ApiContext } from './context.ts'
import { createApi } from './router.ts'

export type StoreApiOptions = {
  readonly kv: Kv
  /** The key prefix of fleet's registry. */
  readonly prefix: string
  /** For the `Server` header. */
  readonly version: string
  readonly clock: Clock
  /** Called with the error when a request to the store fails; the client gets 500. */
  readonly onFailure: (error: unknown) => void
}

export const createStoreApi = (options: StoreApiOptions): Handler => createApi(createStoreContext(options))

/** The context of handlers that have only the store. */
export function createStoreContext({ kv, prefix, version, clock, onFailure }: StoreApiOptions): ApiContext {
  const registry = createRegistry(kv, createKeyspace(prefix))
  return {
    registry,
    readView: (_page, signal) => registry.readView(signal),
    // Use the largest page size, because each page reads the whole store again.
    tokenLimit: 65_535,
    policy: defaultPolicy,
    brakePolicy: defaultBrakePolicy,
    unconfirmedMachines: () => [],
    nowMs: clock.nowMs,
    clock,
    events: { ...createFleetEvents(silentLogger, silentMeter, clock), apiFailed: onFailure },
    logins: createRegistryLoginLimiter(registry, clock),
    readAccess: createAccessReader(registry),
    version,
    isServing: () => true,
    trouble: () => undefined,
  }
}

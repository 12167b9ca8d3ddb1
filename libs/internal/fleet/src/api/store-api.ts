/** The API without a daemon, served directly from the store. `fleetctl --driver=etcd` uses it. */

import {
  createFleetClient,
  createInProcessTransport,
  FleetApiError,
  type FleetClient,
  withRequestLog,
} from '@cluster/fleet-api'
import type { Kv } from '@cluster/kv'
import { type Clock, isClusterError, silentLogger, silentMeter } from '@cluster/prelude'
import { defaultPolicy } from '@cluster/scheduler'
import { defaultBrakePolicy } from '@cluster/scheduler/internal'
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

/** The options of `createStoreClient`. */
export type StoreClientOptions = Omit<StoreApiOptions, 'kv' | 'onFailure'> & {
  /** The store's address in error messages. */
  readonly endpoint: string
  /** Gets a line before and after each request. */
  readonly onRequestLog?: ((line: string) => void) | undefined
}

/**
 * A client that runs the API's handlers in this process, with full access. The cluster's daemons see its writes. If the
 * store fails, its methods reject with `fleet-api/unreachable`.
 */
export function createStoreClient(kv: Kv, { endpoint, onRequestLog, ...options }: StoreClientOptions): FleetClient {
  let failure: unknown
  const onFailure = (error: unknown): void => {
    failure = error
  }
  const api = createInProcessTransport(createApi(createStoreContext({ ...options, kv, onFailure })))
  const send = withRequestLog(api, '(on the store) ', onRequestLog)
  const hint = /:(49153|2381)(\/|,|$)/.test(endpoint)
    ? `${endpoint} looks like fleetd, not the store: leave out --driver=etcd`
    : undefined
  return createFleetClient(endpoint, async (request) => {
    const answer = await send(request)
    // Report the store's own error instead of an HTTP 5xx, since no fleetd is involved.
    if (answer.status < 500 || !isClusterError(failure)) return answer
    if (failure.code === 'kv/aborted') throw new FleetApiError('fleet-api/aborted', 'the request was aborted')
    throw new FleetApiError('fleet-api/unreachable', 'the store cannot do it now', { cause: failure, hint })
  })
}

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

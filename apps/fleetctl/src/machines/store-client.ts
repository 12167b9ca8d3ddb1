/**
 * `--driver=etcd`: runs fleetd's API handlers in this process, directly on the store. The cluster's daemons see the
 * writes and act on them. Source: docs/rules/fleet.md §10.1.
 */

import { createStoreApi } from '@cluster/fleet/internal'
import { FleetApiError, type FleetClient } from '@cluster/fleet-api'
import { createFleetClient, createInProcessTransport, withRequestLog } from '@cluster/fleet-api/internal'
import type { ClientTls } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { connectEtcd } from '@cluster/kv-client'
import { type Clock, isClusterError } from '@cluster/prelude'
import type { CommandContext } from '../context.ts'
import { createRequestLog } from '../print/messages.ts'
import { version } from '../version.ts'

type StoreAddress = {
  readonly endpoints: readonly string[]
  readonly usesLocalStore?: boolean
  /** The local socket of an SSH tunnel to the first endpoint. */
  readonly socketPath?: string | undefined
  readonly tls?: ClientTls | undefined
}

/** Creates the client without connecting. @throws KvClientError `kv-client/invalid-endpoint` */
export function createEtcdDriverClient(
  context: Pick<CommandContext, 'io' | 'settings' | 'clock'>,
  { endpoints, ...access }: StoreAddress,
): FleetClient & AsyncDisposable {
  const { settings, clock } = context
  const options = { endpoints, ...access, requestTimeoutMs: settings.requestTimeout * 1000, clock }
  const kv = connectEtcd(options)
  const client = createStoreBackedClient(kv, {
    prefix: settings.etcdKeyPrefix,
    clock,
    endpoint: endpoints.join(','),
    onRequestLog: createRequestLog(context),
  })
  return { ...client, [Symbol.asyncDispose]: () => kv[Symbol.asyncDispose]() }
}

type StoreClientOptions = {
  readonly prefix: string
  readonly clock: Clock
  /** The store's address in error messages. */
  readonly endpoint: string
  readonly onRequestLog?: ((line: string) => void) | undefined
}

export function createStoreBackedClient(
  kv: Kv,
  { prefix, clock, endpoint, onRequestLog }: StoreClientOptions,
): FleetClient {
  let failure: unknown
  const onFailure = (error: unknown): void => {
    failure = error
  }
  const api = createInProcessTransport(createStoreApi({ kv, prefix, version, clock, onFailure }))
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

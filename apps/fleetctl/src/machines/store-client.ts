/**
 * `--driver=etcd`: the cluster through its store, without asking a fleetd. What fleetd's API answers is worked out here;
 * the fleetds of the cluster see the change in the store and carry it out. Source: docs/rules/fleet.md §10.1.
 */

import { createStoreApi } from '@cluster/fleet'
import { FleetApiError, type FleetClient } from '@cluster/fleet-api'
import { createFleetClient, handlerTransport } from '@cluster/fleet-api/internal'
import type { ClientTls } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { connectEtcd } from '@cluster/kv-client'
import { type Clock, isClusterError } from '@cluster/prelude'
import type { Context } from '../context.ts'
import { version } from '../version.ts'

export type StorePlace = {
  readonly endpoints: readonly string[]
  /** Of a tunnel to the first endpoint. */
  readonly socketPath?: string | undefined
  readonly tls?: ClientTls | undefined
}

/** Nothing is sent yet. @throws KvClientError `kv-client/invalid-endpoint` */
export function openStore(
  { settings, clock }: Pick<Context, 'settings' | 'clock'>,
  { endpoints, socketPath, tls }: StorePlace,
): FleetClient & AsyncDisposable {
  const options = { endpoints, socketPath, tls, requestTimeoutMs: settings.requestTimeout * 1000, clock }
  const kv = connectEtcd(options)
  const client = clientOfStore(kv, { prefix: settings.etcdKeyPrefix, clock, endpoint: endpoints.join(',') })
  return { ...client, [Symbol.asyncDispose]: () => kv[Symbol.asyncDispose]() }
}

export type StoreClientOptions = {
  readonly prefix: string
  readonly clock: Clock
  /** What errors call the store. */
  readonly endpoint: string
}

export function clientOfStore(kv: Kv, { prefix, clock, endpoint }: StoreClientOptions): FleetClient {
  let failure: unknown
  const onFailure = (error: unknown): void => {
    failure = error
  }
  const send = handlerTransport(createStoreApi({ kv, prefix, version, clock, onFailure }))
  return createFleetClient(endpoint, async (request) => {
    const answer = await send(request)
    // There is no daemon between the person and the store that could have failed.
    if (answer.status < 500 || !isClusterError(failure)) return answer
    if (failure.code === 'kv/aborted') throw new FleetApiError('fleet-api/aborted', 'the request was given up')
    throw new FleetApiError('fleet-api/unreachable', 'the store cannot do it now', { cause: failure })
  })
}

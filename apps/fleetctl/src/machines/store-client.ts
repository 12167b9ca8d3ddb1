/**
 * `--driver=etcd`: runs fleetd's API handlers in this process, directly on the store. The cluster's daemons see the
 * writes and act on them. Source: docs/rules/fleet.md §10.1.
 */

import { createStoreClient } from '@cluster/fleet'
import type { FleetClient } from '@cluster/fleet-api'
import type { ClientTls } from '@cluster/http'
import { connectEtcd } from '@cluster/kv-client'
import { createHandle, type Handle } from '@cluster/prelude'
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
): FleetClient & Handle {
  const { settings, clock } = context
  const options = { endpoints, ...access, requestTimeoutMs: settings.requestTimeout * 1000, clock }
  const kv = connectEtcd(options)
  const client = createStoreClient(kv, {
    version,
    prefix: settings.etcdKeyPrefix,
    clock,
    endpoint: endpoints.join(','),
    onRequestLog: createRequestLog(context),
  })
  return { ...client, ...createHandle(kv.close) }
}

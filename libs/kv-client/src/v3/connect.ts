/** Connects to an etcd by its v3 API. */
import type { Kv } from '@cluster/kv'
import { createHandle } from '@cluster/prelude'
import { createEtcdClientState, type EtcdConnectOptions, type EtcdStore } from '../connect-options.ts'
import { untilClosed } from '../until-closed.ts'
import { createClusterClient } from './cluster-client.ts'
import { createEtcd3Kv } from './etcd3.ts'

/**
 * The options of `connectEtcd2` without `probeMs`: keepalive pings are fixed at six seconds, because etcd rejects more
 * frequent ones.
 */
export type Etcd3ConnectOptions = Omit<EtcdConnectOptions, 'probeMs'>

/** A store of the v3 API. */
export type Etcd3Store = EtcdStore & {
  /** The same store on the same connections. Its keys with a TTL share no lease with others, so they expire by themselves. */
  readonly withOwnLeases: () => Kv
}

/**
 * Connects to etcd 3.4 or newer by its v3 API. Connections open with the first request. With a client certificate and
 * no username, etcd takes the user from the certificate.
 * @throws KvClientError `kv-client/invalid-endpoint`
 * @throws KvError `kv/invalid-key` for an invalid prefix
 */
export function connectEtcd3(options: Etcd3ConnectOptions): Etcd3Store {
  const context = createEtcdClientState(options)
  const members = createClusterClient(context)
  const kv = createEtcd3Kv(members, context)
  const closing = new AbortController()
  return {
    ...untilClosed(kv, closing.signal),
    withOwnLeases: () => createEtcd3Kv(members, context),
    clusterId: kv.clusterId,
    api: () => 'v3',
    endpoints: context.endpoints.inOrder,
    check: members.check,
    addresses: members.addresses,
    ...createHandle(() => {
      closing.abort()
      return members.close()
    }),
  }
}

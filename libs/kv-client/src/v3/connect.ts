/** Connects to an etcd by its v3 API. */
import { checkPrefix } from '@cluster/kv'
import { silentLogger } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import type { EtcdConnectOptions, EtcdStore } from '../connect.ts'
import { createEndpoints } from '../endpoints.ts'
import { createEtcd3Kv } from './etcd3.ts'
import { createMembers } from './members.ts'

/**
 * The options of `connectEtcd2` without `probeMs`: keepalive pings are fixed at six seconds, because etcd rejects more
 * frequent ones.
 */
export type Etcd3ConnectOptions = Omit<EtcdConnectOptions, 'probeMs'>

/**
 * Connects to etcd 3.4 or newer by its v3 API. Connections open with the first request. With a client certificate and
 * no username, etcd takes the user from the certificate.
 * @throws KvClientError `kv-client/invalid-endpoint`
 * @throws KvError `kv/invalid-key` for an invalid prefix
 */
export function connectEtcd3({
  endpoints: urls,
  prefix: root = '/',
  username,
  password = '',
  tls,
  socketPath,
  requestTimeoutMs = 1000,
  clock = systemClock,
  random = systemRandom,
  log = silentLogger,
}: Etcd3ConnectOptions): EtcdStore {
  checkPrefix(root)
  const endpoints = createEndpoints(urls, clock, random)
  const members = createMembers({
    endpoints,
    tls,
    socketPath,
    username,
    password,
    requestTimeoutMs,
    clock,
    random,
    log,
  })
  const kv = createEtcd3Kv({ members, endpoints, clock, random, log, root })
  return {
    ...kv,
    api: () => 'v3',
    check: members.check,
    addresses: members.addresses,
    [Symbol.asyncDispose]: () => members[Symbol.asyncDispose](),
  }
}

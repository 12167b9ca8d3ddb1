/** From endpoints and credentials to a store in an etcd of today. */
import { checkPrefix } from '@cluster/kv'
import { silentLogger } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import type { EtcdConnectOptions, EtcdStore } from '../connect.ts'
import { createEndpoints } from '../endpoints.ts'
import { createEtcd3Kv } from './etcd3.ts'
import { createMembers } from './members.ts'

/** As for the v2 API. Whether a quiet server lives is looked at every six seconds: etcd does not take more. */
export type Etcd3ConnectOptions = Omit<EtcdConnectOptions, 'probeMs'>

/**
 * A store in an etcd 3.4 or newer, by its v3 API. Nothing is asked yet: the first request finds out whether anybody is
 * there. Dispose of it to close the connections it keeps. With a certificate in `tls` and no username, the certificate
 * says who the user is.
 *
 * @throws KvClientError `kv-client/invalid-endpoint`
 * @throws KvError `kv/invalid-key` for a prefix that is none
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

/** `/version`: the versions of this server and of the cluster. */
import { escapeGoJson } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import type { Store } from '@cluster/kv-store/v2'
import { clusterVersionOf } from '../membership.ts'
import { respondJson, respondMethodNotAllowed } from './plain-answers.ts'

/** The etcd release whose API this server implements. Clients check it for compatibility. */
export const etcdVersion = '2.3.8'

export function respondVersion(exchange: Exchange, store: Store, serverVersion: string): void {
  if (exchange.method !== 'GET') {
    respondMethodNotAllowed(exchange, 'GET')
    return
  }
  const cluster = clusterVersionOf(store) ?? 'not_decided'
  respondJson(exchange, 200, `{"etcdserver":"${escapeGoJson(serverVersion)}","etcdcluster":"${escapeGoJson(cluster)}"}`)
}

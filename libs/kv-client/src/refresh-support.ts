/**
 * Detects support for `refresh=true`, which renews a TTL without a watch event. Before etcd 2.3.7 it corrupts the event
 * history, and before 2.3 it empties the value, so the client checks the version first.
 */
import { fetchText, type V2Connection } from './exchange.ts'

/** Returns a cached check for refresh support. An unknown version gives false, and the caller does a normal put. */
export function createTtlRefreshSupportCheck(connection: V2Connection) {
  let answer: boolean | undefined
  return async (signal: AbortSignal | undefined): Promise<boolean> => {
    // A failed request is not cached, so the next call asks again.
    answer ??= await fetchText(connection, '/version', signal).then(supportsTtlRefresh, () => undefined)
    return answer ?? false
  }
}

/**
 * Whether all members support refreshes; `undefined` while the cluster has not agreed on its version.
 * @param text the body of `/version`, with the version of the member and that of the cluster
 */
export function supportsTtlRefresh(text: string): boolean | undefined {
  if (text.includes('"etcdcluster":"not_decided"')) return undefined
  const isFrom = (name: string, first: readonly number[]): boolean => {
    const version = new RegExp(`"${name}":"(\\d+)\\.(\\d+)\\.(\\d+)`).exec(text)?.slice(1).map(Number)
    if (version === undefined) return false
    const at = first.findIndex((part, index) => part !== version[index])
    return at === -1 || (version[at] ?? 0) > (first[at] ?? 0)
  }
  return isFrom('etcdserver', [2, 3, 7]) && isFrom('etcdcluster', [2, 3, 0])
}

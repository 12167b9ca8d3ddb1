/** The socket at which the programs of this machine reach the store of a cluster that was made with tokens. */
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import type { LocalProxyOptions } from '@cluster/kv-server/internal/local-proxy'
import { describeError } from '@cluster/prelude'
import type { FleetdConfig } from './config.ts'
import type { LifecycleAndLoggers } from './listeners.ts'

/** How this machine reaches the members of the store. */
export type StoreUpstream = Pick<LocalProxyOptions, 'endpoints' | 'tls' | 'guard'>

/** Serves `store_socket` until shutdown. A failure is only logged, because units must run without it. */
export async function serveStoreSocket(
  { trustDir, storeSocket: path }: FleetdConfig,
  upstream: StoreUpstream,
  { log, onClose }: LifecycleAndLoggers,
): Promise<void> {
  if (trustDir === '' || path === '' || !existsSync(dirname(path))) return
  const { openLocalProxy } = await import('@cluster/kv-server/internal/local-proxy')
  try {
    const proxy = await openLocalProxy({ ...upstream, path, log })
    onClose('store socket', () => proxy.close())
    log.info('local programs can reach the store', { socket: path })
  } catch (error) {
    log.error('local programs cannot reach the store', { socket: path, error: describeError(error).join(': ') })
  }
}

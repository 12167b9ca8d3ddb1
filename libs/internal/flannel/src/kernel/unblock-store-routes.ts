/**
 * Removes stale overlay routes that cover the store's address, until the store has answered once. Such a route blocks
 * the store when its name resolves to a new address, and the service could then never learn that the route's lease is
 * gone.
 */

import { routeProtocol } from '@cluster/net-state'
import { parseIp4 } from '@cluster/subnet'
import { net4Contains, parseNet4 } from '@cluster/subnet/internal'
import type { OverlayDeps } from '../membership.ts'

/** The store's addresses are known only after a connection attempt, so wait before each check. */
const lookApartMs = 3000

/** Periodically deletes overlay routes that cover etcd's address, until etcd is first read or the signal aborts. */
export async function removeRoutesBlockingEtcd(context: OverlayDeps, signal: AbortSignal): Promise<void> {
  const { kernel, view, storeAddresses = () => [], clock, events } = context
  let isTold = false
  for (;;) {
    await clock.sleep(lookApartMs, signal)
    if (signal.aborted || view.isKnown()) return
    try {
      const stores = storeAddresses().flatMap((text) => parseIp4(text) ?? [])
      if (stores.length === 0) continue
      const { routes } = await kernel.observe({ devices: [], networks: [], routeProtocol }, signal)
      const hiding = routes.filter(({ protocol, destination }) => {
        const net = parseNet4(destination)
        return protocol === routeProtocol && net !== undefined && stores.some((ip) => net4Contains(net, ip))
      })
      if (hiding.length === 0) continue
      const commands = hiding.map((route) => ({ kind: 'delete-route', route }) as const)
      await kernel.apply(commands, signal)
      for (const { destination } of hiding) events.storeFreed(destination)
    } catch (error) {
      if (!signal.aborted && !isTold) events.lookFailed(error)
      isTold = true
    }
  }
}

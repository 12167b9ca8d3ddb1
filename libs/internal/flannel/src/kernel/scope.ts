/** Limits a diff to the kernel objects of some peers, so that one changed lease among two thousand is cheap. Pure. */
import type { NetworkState } from '@cluster/net-state'
import type { Peer } from '../backends/backend.ts'

/** The routes, gateways and MAC addresses of changed leases, before and after the change. */
export type IncrementalDiffScope = {
  readonly destinations: Set<string>
  readonly gateways: Set<string>
  readonly macs: Set<string>
}

export const emptyDiffScope = (): IncrementalDiffScope => ({
  destinations: new Set(),
  gateways: new Set(),
  macs: new Set(),
})

/** Adds a peer's route, neighbour and FDB entry to the scope. */
export function addPeerToDiffScope(
  { destinations, gateways, macs }: IncrementalDiffScope,
  { subnet, gateway, mac }: Peer,
): void {
  destinations.add(subnet)
  gateways.add(gateway)
  if (mac !== undefined) macs.add(mac)
}

/** Keeps only the changed peers' routes, neighbours and FDB entries. All links and addresses are kept. */
export const filterStateByDiffScope = (
  state: NetworkState,
  { destinations, gateways, macs }: IncrementalDiffScope,
): NetworkState => ({
  links: state.links,
  addresses: state.addresses,
  routes: state.routes.filter(({ destination }) => destinations.has(destination)),
  neighbours: state.neighbours.filter(({ ip }) => gateways.has(ip)),
  forwarding: state.forwarding.filter(({ mac }) => macs.has(mac)),
})

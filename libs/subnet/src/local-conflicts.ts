/**
 * Detects overlaps between the overlay network and a machine's own routes, addresses and store, before the first route
 * is set (docs/rules/flannel.md §11, traps 1, 14, 19 and 20). Pure.
 */
import type { Ip4, Net4 } from './ip-net.ts'
import { contains4, formatIp4, formatNet4, overlap4 } from './ip-net.ts'

/** A destination that this machine reaches without the overlay. */
export type LocalRoute = { readonly destination: Net4; readonly device: string }

/** An overlap that makes a network unusable, with a hint for the operator. */
export type NetworkConflict = {
  readonly kind: 'route' | 'address' | 'store'
  readonly message: string
  readonly hint: string
}

/**
 * The local routes and addresses that overlap the overlay network. A lease for such a range would cut the machine off.
 * The default route does not count.
 * @param ownDevices the overlay's devices and container bridges, whose routes belong in the network
 */
export function networkConflicts({
  network,
  routes,
  addresses = [],
  stores = [],
  ownDevices = [],
}: {
  readonly network: Net4
  readonly routes: readonly LocalRoute[]
  /** The machine's underlay addresses, especially that of the external interface. */
  readonly addresses?: readonly { readonly ip: Ip4; readonly device: string }[]
  /** The addresses of the store. */
  readonly stores?: readonly Ip4[]
  readonly ownDevices?: readonly string[]
}): readonly NetworkConflict[] {
  const net = formatNet4(network)
  const hint = 'choose a Network that no machine uses, or remove the route'
  return [
    ...routes
      .filter(({ destination, device }) => destination.length > 0 && !ownDevices.includes(device))
      .filter(({ destination }) => overlap4(destination, network))
      .map(({ destination, device }) => ({
        kind: 'route' as const,
        message: `Network ${net} overlaps the route to ${formatNet4(destination)} on ${device}`,
        hint,
      })),
    ...addresses
      .filter(({ ip, device }) => contains4(network, ip) && !ownDevices.includes(device))
      .map(({ ip, device }) => ({
        kind: 'address' as const,
        message: `Network ${net} holds the address ${formatIp4(ip)} of ${device}`,
        hint,
      })),
    ...stores
      .filter((ip) => contains4(network, ip))
      .map((ip) => ({
        kind: 'store' as const,
        message: `Network ${net} holds the address ${formatIp4(ip)} of the store`,
        hint: 'choose a Network that does not hold the store',
      })),
  ]
}

/**
 * Detects overlaps between the overlay network and a machine's own routes, addresses and store, before the first route
 * is set (docs/rules/flannel.md §11, traps 1, 14, 19 and 20). Pure.
 */
import { formatIp4, formatNet4, type Ip4, type Net4, net4Contains, nets4Overlap } from './ip-net.ts'

/** The overlay network, and the local routes and addresses that it must not overlap. */
type LocalNetwork = {
  readonly network: Net4
  /** The destinations that this machine reaches without the overlay. */
  readonly routes: readonly { readonly destination: Net4; readonly device: string }[]
  /** The machine's underlay addresses, especially that of the external interface. */
  readonly addresses?: readonly { readonly ip: Ip4; readonly device: string }[]
  /** The addresses of the store. */
  readonly stores?: readonly Ip4[]
  /** The overlay's devices and container bridges, whose routes inside the overlay network are not conflicts. */
  readonly ownDevices?: readonly string[]
}

/** An overlap that makes a network unusable, with a hint for the operator. */
export type NetworkConflict = {
  readonly kind: 'route' | 'address' | 'store'
  readonly message: string
  readonly hint: string
}

/**
 * The local routes and addresses that overlap the overlay network. A lease for such a range would cut the machine off.
 * The default route does not count.
 */
export function networkConflicts(machine: LocalNetwork): readonly NetworkConflict[] {
  const { network, routes, addresses = [], stores = [], ownDevices = [] } = machine
  const conflicts: NetworkConflict[] = []
  const add = (kind: NetworkConflict['kind'], what: string, hint: string) =>
    conflicts.push({ kind, message: `Network ${formatNet4(network)} ${what}`, hint })
  const hint = 'choose a Network that no machine uses, or remove the route'
  for (const { destination, device } of routes) {
    if (destination.length === 0 || ownDevices.includes(device) || !nets4Overlap(destination, network)) continue
    add('route', `overlaps the route to ${formatNet4(destination)} on ${device}`, hint)
  }
  for (const { ip, device } of addresses) {
    if (!net4Contains(network, ip) || ownDevices.includes(device)) continue
    add('address', `holds the address ${formatIp4(ip)} of ${device}`, hint)
  }
  for (const ip of stores.filter((store) => net4Contains(network, store))) {
    add('store', `holds the address ${formatIp4(ip)} of the store`, 'choose a Network that does not hold the store')
  }
  return conflicts
}

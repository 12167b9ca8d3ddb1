/** Defines which kernel objects the overlay owns. It never changes any other. */

import type { Link, NetworkState, Route } from './network-state.ts'
import { cidrContains, isInsideAnyPrefix, type Prefix, parsePrefixes } from './prefix.ts'

/** An owned device. A plan may create and delete a `vxlan` device, but only configures a `tun` device. */
export type OwnedDevice = { readonly name: string; readonly kind: 'vxlan' | 'tun' }

/**
 * Defines the kernel objects that this program owns, and may therefore change or delete.
 *
 * - Devices, by name and kind. A vxlan device with a listed name is owned if it has our mark. An unmarked one is owned
 *   if it has no master, the VNI in its name, and no IPv4 address outside `networks`. Any other device with that name
 *   belongs to another program, and is refused.
 * - Addresses of owned devices inside `networks`.
 * - Routes into `networks` that have our protocol number or use an owned device, and routes to any destination that
 *   have both. Routes that the kernel created are never owned.
 * - Permanent neighbours and forwarding entries of owned devices.
 */
export type OwnershipRules = {
  readonly devices: readonly OwnedDevice[]
  /** The overlay's networks, including former ones whose leftovers must be removed: `10.5.0.0/16`. */
  readonly networks: readonly string[]
  /** The `proto` number that marks the overlay's routes, as a string; see {@link routeProtocol}. */
  readonly routeProtocol: string
  /**
   * More route protocols to treat as owned, for plain gateway routes over `underlay` inside `networks`: `boot` for the
   * routes that the original flanneld left.
   */
  readonly adoptedProtocols?: readonly string[]
  /**
   * The interface alias that marks our devices; without it they are not marked. Letters, digits and `-_.:/` only:
   * `cluster-overlay:10.5.0.0/16`.
   */
  readonly mark?: string
  /** The underlay link. `Kernel.changes` reports its changes, but it is never modified. */
  readonly underlay?: string
}

/** The protocol number of the overlay's routes. Free in iproute2's table and used by no routing daemon known to us. */
export const routeProtocol = '156'

/** Explains why a device that has one of our device names belongs to another program; `undefined` if it is ours. */
export function explainUnownedDevice(
  link: Link,
  owned: OwnedDevice,
  { addresses }: NetworkState,
  { mark, networks }: OwnershipRules,
): string | undefined {
  if (link.kind !== owned.kind) return `it is of kind ${link.kind === '' ? 'hardware' : link.kind}, not ${owned.kind}`
  // This process created the tun device, under a name that the kernel chose.
  if (owned.kind === 'tun') return undefined
  if (link.master !== undefined) return `it is a port of ${link.master}`
  if (link.alias !== undefined && link.alias !== '') {
    return link.alias === mark ? undefined : `it is marked as that of "${link.alias}"`
  }
  // flannel names its device after the VNI, so a device with a different VNI belongs to another program.
  const named = /\.(\d+)$/.exec(link.name)?.[1]
  if (named !== undefined && link.vxlan !== undefined && link.vxlan.vni !== Number(named)) {
    return `its VNI is ${link.vxlan.vni}`
  }
  const elsewhere = addresses.find(
    ({ device, address }) =>
      device === link.name && !address.includes(':') && !networks.some((network) => cidrContains(network, address)),
  )
  return elsewhere && `it has the address ${elsewhere.address}, which is outside ${networks.join(', ')}`
}

/** Whether a route is a connected route: it leads to a link, without a gateway. */
export const isConnectedRoute = ({ gateway, device, protocol, scope, type }: Route): boolean =>
  type === undefined && gateway === undefined && device !== undefined && (protocol === 'kernel' || scope === 'link')

/**
 * Whether a route is ours to replace or delete.
 *
 * @param ourDevices the names of the owned devices; another program's device with one of our names is not included
 */
export function isOurRoute(
  route: Route,
  networks: readonly Prefix[],
  ourDevices: ReadonlySet<string>,
  { routeProtocol: ours, adoptedProtocols = [], underlay }: OwnershipRules,
): boolean {
  if (route.type !== undefined || route.protocol === 'kernel') return false
  const onOurs = route.device !== undefined && ourDevices.has(route.device)
  if (onOurs && route.protocol === ours) return true
  const adopted = isPlainWay(route, underlay) && adoptedProtocols.includes(route.protocol ?? 'boot')
  if (!onOurs && route.protocol !== ours && !adopted) return false
  return isInsideAnyPrefix(networks, route.destination)
}

/** Whether a route looks like the original flanneld's: a gateway on the underlay link, without metric or source. */
const isPlainWay = ({ gateway, device, metric, source }: Route, underlay: string | undefined): boolean =>
  gateway !== undefined && metric === undefined && source === undefined && [undefined, device].includes(underlay)

/** The existing routes (such as upstream flanneld's) taken over through `adoptedProtocols`, for logging. */
export function adoptedRoutes({ routes }: Pick<NetworkState, 'routes'>, ownership: OwnershipRules): readonly Route[] {
  const networks = parsePrefixes(ownership.networks)
  const { adoptedProtocols: _, ...own } = ownership
  const devices = new Set(ownership.devices.map(({ name }) => name))
  return routes.filter(
    (route) => isOurRoute(route, networks, devices, ownership) && !isOurRoute(route, networks, devices, own),
  )
}

/**
 * Links, addresses, routes, neighbours and FDB entries as values, with only the fields that the overlay needs.
 * Addresses are strings as `ip` prints them: `10.5.34.0/24`, `10.78.0.2`, `02:42:ac:11:00:02`.
 */

/** The options of a vxlan device. Changing any of them means recreating the device. */
export type VxlanOptions = {
  readonly vni: number
  /** The name of the underlay link. */
  readonly underlay?: string | undefined
  /** Source address of the outer packets. */
  readonly local?: string | undefined
  /** The UDP port; Linux's default is 8472. */
  readonly port: number
  readonly learning: boolean
  /** Group based policy. */
  readonly gbp: boolean
  /** The multicast group or default remote. The overlay never sets it. */
  readonly group?: string | undefined
}

/** A network device. */
export type Link = {
  readonly name: string
  /** The device type as `ip -d` prints it: `vxlan`, `tun`, `bridge`, `veth` …; empty for a physical device. */
  readonly kind: string
  readonly mtu: number
  readonly up: boolean
  /** The MAC address. In a desired link, absent means that any MAC address is acceptable. */
  readonly mac?: string | undefined
  readonly vxlan?: VxlanOptions | undefined
  /** The interface index; only on observed links. */
  readonly index?: number | undefined
  /** The bridge or bond that the link is a port of; only on observed links. */
  readonly master?: string | undefined
  /** The alias (`ip link set alias`); only on observed links. */
  readonly alias?: string | undefined
  /** Marks the loopback link; only on observed links. */
  readonly loopback?: boolean | undefined
}

/** An address of a device, with the length of its prefix: `10.5.34.0/32`. */
export type Address = { readonly device: string; readonly address: string; readonly scope?: string | undefined }

/** A route of the main table. */
export type Route = {
  /** `10.5.34.0/24`; `default` is `0.0.0.0/0` and `::/0`; one address is a `/32` or `/128`. */
  readonly destination: string
  /** A desired route has a gateway, a device or both. An observed multipath route has neither. */
  readonly gateway?: string | undefined
  readonly device?: string | undefined
  /** Treat the gateway as directly reachable on the device, even without a matching prefix. */
  readonly onlink?: boolean | undefined
  /** Source address for packets of this host. */
  readonly source?: string | undefined
  /**
   * The route's `proto`: `kernel`, `boot`, `156`. In a desired route it defaults to `Ownership.routeProtocol`.
   */
  readonly protocol?: string | undefined
  /** The route's metric. Absent means 0; for IPv6 it means 1024, because the kernel turns 0 into that. */
  readonly metric?: number | undefined
  /** The route's scope, `link` or `host`; absent for global scope. */
  readonly scope?: string | undefined
  /** The route type, such as `blackhole` or `unreachable`; absent for unicast. Set only on observed routes. */
  readonly type?: string | undefined
}

/** An ARP or NDP entry. Desired entries are permanent. */
export type Neighbour = {
  readonly device: string
  readonly ip: string
  readonly mac: string
  /** `false` for an observed entry that the kernel learned. Absent means permanent. */
  readonly permanent?: boolean | undefined
}

/** An FDB entry of a vxlan device: frames for `mac` go to the machine at `remote`. */
export type ForwardingEntry = { readonly device: string; readonly mac: string; readonly remote: string }

/** The observed or desired network state of a machine. The order of the lists is irrelevant. */
export type NetworkState = {
  readonly links: readonly Link[]
  readonly addresses: readonly Address[]
  readonly routes: readonly Route[]
  readonly neighbours: readonly Neighbour[]
  readonly forwarding: readonly ForwardingEntry[]
}

/** The empty state. As the desired state, it removes all owned objects. */
export const emptyNetworkState: NetworkState = { links: [], addresses: [], routes: [], neighbours: [], forwarding: [] }

/**
 * The kernel's key of a route: destination and metric. With the default metric it is the destination itself, which
 * avoids building thousands of strings.
 */
export const routeKey = ({ destination, metric }: Pick<Route, 'destination' | 'metric'>): string =>
  metric === undefined || metric === (destination.includes(':') ? 1024 : 0) ? destination : `${destination} ${metric}`

/** The kernel's key of an address. */
export const addressKey = ({ device, address }: Address): string => `${device} ${address}`

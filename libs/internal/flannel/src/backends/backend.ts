/** The interface of the four backends. A backend computes the kernel state that carries packets to its peers. Pure. */

import type { Link, NetworkState } from '@cluster/net-state'
import type { JsonValue } from '@cluster/prelude'
import type { Ip4, LeaseAttributes, Net4 } from '@cluster/subnet'
import type { ProblemWithHint } from '../errors.ts'
import type { ExternalInterface } from '../external.ts'

/** Another machine that this one can send packets to. Addresses are in the notation of `ip`. */
export type Peer = {
  /** `10.5.34.0/24` */
  readonly subnet: string
  /** The first address of the subnet, which the peer's tunnel device has: `10.5.34.0`. */
  readonly gateway: string
  readonly publicIp: string
  /** vxlan only: the MAC address of the peer's VTEP. */
  readonly mac?: string | undefined
  /** The device that reaches the peer without a tunnel; absent if packets use the tunnel. */
  readonly direct?: string | undefined
}

/** The backend data from a peer's lease, or the reason why this backend cannot use it. */
export type PeerBackendDataResult =
  | { readonly kind: 'usable'; readonly mac?: string }
  | { readonly kind: 'unusable'; readonly cause: 'backend' | 'data' | 'vni'; readonly reason: string }

/** This machine as a backend sees it: its external interface, the overlay network, and its `own` subnet. */
export type LocalNode = {
  readonly external: ExternalInterface
  readonly network: Net4
  readonly own: Net4
  /** Name of the tunnel device, where there is one. */
  readonly device?: string | undefined
  /** The MAC address of the tunnel device, if it has one. */
  readonly mac?: string | undefined
}

/** Finds the network device through which an IP address is on-link; `undefined` if its best route has a gateway. */
export type OnLinkDeviceLookup = (ip: Ip4) => string | undefined

export type Backend = {
  readonly type: 'vxlan' | 'host-gw' | 'udp' | 'alloc'
  /** The `BackendType` written into leases; empty for udp and alloc. */
  readonly leaseType: string
  /** The name of a device that must exist before the lease is acquired, because the lease contains its MAC address. */
  readonly device?: string
  /** The UDP port, if packets pass through a TUN device and this process. */
  readonly udpPort?: number
  /** Where the backend receives encapsulated packets, if it does. The filter rules admit only peers there. */
  readonly tunnel: { readonly port: number; readonly vni?: number } | undefined
  /** The MTU for containers, given the MTU of the external interface. */
  readonly mtu: (linkMtu: number) => number
  /** The reason why the backend cannot use this external interface, if any. */
  readonly problemWith?: (external: ExternalInterface) => ProblemWithHint | undefined
  /** The `BackendData` to publish in this machine's lease. */
  readonly data?: (mac: string | undefined) => JsonValue | undefined
  /** The desired state of `device`. */
  readonly link?: (external: ExternalInterface, mac: string | undefined) => Link
  readonly read: (attributes: LeaseAttributes) => PeerBackendDataResult
  /** The device that reaches a peer without a tunnel, if any. */
  readonly direct?: (publicIp: Ip4, external: ExternalInterface, linkTo: OnLinkDeviceLookup) => string | undefined
  /** The desired kernel state: links, addresses, routes, neighbours and FDB entries. */
  readonly desired: (localNode: LocalNode, peers: readonly Peer[]) => NetworkState
}

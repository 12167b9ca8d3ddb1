/**
 * Decides which leases become peers. Another machine's lease must never cut this machine off from its own links or from
 * the store (docs/rules/flannel.md §11, traps 12, 18 to 20). Pure.
 */

import type { NetworkState, Route } from '@cluster/net-state'
import { type Ip4, type Net4, parseIp4 } from '@cluster/subnet'
import {
  coversWholeNetwork,
  formatIp4,
  formatNet4,
  ip4PrefixSize,
  isUnicastHostAddress,
  net4Contains,
  nets4Overlap,
  networkConflicts,
  parseNet4,
  toIp4,
  unsetIp4,
} from '@cluster/subnet/internal'
import type { Backend, LocalNode, OnLinkDeviceLookup, Peer } from '../backends/backend.ts'
import type { ProblemWithHint } from '../errors.ts'
import type { CachedLease } from '../leases/lease-cache.ts'

/** Why a lease does not become a peer. Log lines are rate-limited by cause. */
export type LeaseRejectionCause =
  | 'backend'
  | 'data'
  | 'vni'
  | 'no-ipv4'
  | 'no-owner'
  | 'wide'
  | 'outside'
  | 'own-subnet'
  | 'own-address'
  | 'own-mac'
  | 'no-machine'
  | 'in-overlay'
  | 'over-route'
  | 'over-store'
  | 'claimed'

/** Whether another machine's lease is accepted as a peer to route to, and if not, why. */
export type PeerDecision =
  | { readonly kind: 'peer'; readonly lease: CachedLease; readonly peer: Peer }
  | {
      /**
       * `ignored`: the lease is harmless, but this backend cannot reach its machine. `refused`: the lease is invalid,
       * or its route would be harmful.
       */
      readonly kind: 'ignored' | 'refused'
      readonly lease: CachedLease
      readonly cause: LeaseRejectionCause
      readonly reason: string
    }

/** The local facts that other machines' leases are checked against. */
export type LeaseCheckContext = LocalNode & {
  readonly backend: Backend
  /** The key of our own lease. */
  readonly ownKey: string
  /** The names of the network devices that the overlay owns. */
  readonly devices: ReadonlySet<string>
}

/** The machines that packets can be sent to. */
export const acceptedPeers = (decisions: readonly PeerDecision[]): readonly Peer[] =>
  decisions.filter((decision) => decision.kind === 'peer').map(({ peer }) => peer)

/** The local routes and addresses that leases must not conflict with. Computed once per observation of the kernel. */
export type LocalTopology = {
  /** Connected routes inside the overlay network that belong to other devices. */
  readonly connected: readonly { readonly net: Net4; readonly route: Route }[]
  /** Finds the network device through which an IP address is on-link; `undefined` if its best route has a gateway. */
  readonly linkTo: OnLinkDeviceLookup
  /** Addresses that cannot be a peer: this machine's own, and the network and broadcast addresses of its links. */
  readonly notOthers: ReadonlySet<Ip4>
  /** The addresses of the store. */
  readonly stores: readonly Ip4[]
  /** A summary of these routes and addresses. While it is unchanged, peers' leases need not be validated again. */
  readonly fingerprint: string
}

/** Extracts the local topology from the kernel state. Store addresses that are not IPv4 are ignored. */
export function extractLocalTopology(
  state: NetworkState,
  { network, devices }: Pick<LeaseCheckContext, 'network' | 'devices'>,
  storeAddresses: readonly string[],
): LocalTopology {
  const outside: { readonly net: Net4; readonly route: Route }[] = []
  const connected: { readonly net: Net4; readonly route: Route }[] = []
  for (const route of state.routes) {
    const net = parseNet4(route.destination)
    if (net === undefined || (route.device !== undefined && devices.has(route.device))) continue
    const isInside = net.length >= network.length && net4Contains(network, net.ip)
    if (!isInside) outside.push({ net, route })
    else if (route.gateway === undefined && route.device !== undefined) connected.push({ net, route })
  }
  // Sort as the kernel chooses: longest prefix first, then lowest metric.
  outside.sort((one, other) => other.net.length - one.net.length || (one.route.metric ?? 0) - (other.route.metric ?? 0))
  const linkTo = (ip: Ip4): string | undefined => {
    const best = outside.find(({ net }) => net4Contains(net, ip))?.route
    return best?.gateway === undefined && best?.type === undefined ? best?.device : undefined
  }
  const notOthers = new Set(
    state.addresses.flatMap(({ address }) => {
      const net = parseNet4(address)
      const ip = parseIp4(address.split('/')[0] ?? '')
      // Skip addresses inside the overlay: `evaluateLease` rejects them anyway, and they change with every container.
      if (net === undefined || ip === undefined || net4Contains(network, ip)) return []
      return net.length > 30 ? [ip] : [ip, net.ip, toIp4(net.ip + ip4PrefixSize(net.length) - 1)]
    }),
  )
  const stores = storeAddresses.flatMap((text) => parseIp4(text) ?? [])
  const routes = [...connected, { net: network, route: undefined }, ...outside].map(({ net, route }) =>
    [formatNet4(net), route?.gateway, route?.device, route?.metric, route?.type].join(),
  )
  const fingerprint = [...routes, ...notOthers, 'store', ...stores].join(' ')
  return { connected, linkTo, notOthers, stores, fingerprint }
}

/** Decides whether a lease becomes a peer; `undefined` for this machine's own lease. */
export function evaluateLease(
  lease: CachedLease,
  local: LeaseCheckContext,
  topology: LocalTopology,
): PeerDecision | undefined {
  if (lease.key === local.ownKey) return undefined
  const { network, own, external, backend } = local
  const { attributes, publicIpText } = lease
  const net = lease.subnet.v4
  const refused = (cause: LeaseRejectionCause, reason: string) => ({ kind: 'refused', lease, cause, reason }) as const

  if (net === undefined) return { kind: 'ignored', lease, cause: 'no-ipv4', reason: 'it has no IPv4 subnet' }
  if (attributes.publicIp === unsetIp4) return refused('no-owner', 'it names no owner')
  if (net.length < network.length || !net4Contains(network, net.ip)) {
    const cause = net.length < network.length ? 'wide' : 'outside'
    return refused(cause, `it lies outside the network ${formatNet4(network)}`)
  }
  if (coversWholeNetwork(net, network)) return refused('wide', `it holds the whole network ${formatNet4(network)}`)
  if (nets4Overlap(net, own)) return refused('own-subnet', `it overlaps the subnet of this machine, ${formatNet4(own)}`)
  if (publicIpText === external.publicIp) {
    const reason = `it has our own public address ${publicIpText}: a former lease of this machine, or a second machine`
    return refused('own-address', reason)
  }
  if (!isUnicastHostAddress(attributes.publicIp) || topology.notOthers.has(attributes.publicIp)) {
    return refused('no-machine', `its public address ${publicIpText} is not that of another machine`)
  }
  if (net4Contains(network, attributes.publicIp)) {
    return refused('in-overlay', `its public address ${publicIpText} lies in the overlay`)
  }
  const inTheWay = topology.connected.find((other) => net4Contains(net, other.net.ip) && other.net.length >= net.length)
  if (inTheWay !== undefined) {
    const { destination, device } = inTheWay.route
    return refused('over-route', `it lies over the route ${destination} dev ${device} of this machine`)
  }
  const store = topology.stores.find((ip) => net4Contains(net, ip))
  if (store !== undefined) return refused('over-store', `it lies over the store, which is at ${formatIp4(store)}`)
  const data = backend.read(attributes)
  if (data.kind === 'unusable') return { kind: 'ignored', lease, cause: data.cause, reason: data.reason }
  if (data.mac !== undefined && data.mac === local.mac) {
    return refused('own-mac', `it has the hardware address of this machine, ${data.mac}`)
  }
  const direct = backend.direct?.(attributes.publicIp, external, topology.linkTo)
  const addresses = { subnet: formatNet4(net), gateway: formatIp4(net.ip), publicIp: publicIpText }
  return { kind: 'peer', lease, peer: { ...addresses, mac: data.mac, direct } }
}

/**
 * The kinds of network device that connect to a physical network (`''` is hardware). A bridge, dummy or veth with a
 * route inside the overlay network belongs to containers, and is not a conflict.
 */
const outwardKinds = new Set(['', 'vlan', 'bond', 'team', 'macvlan', 'ipvlan'])

/**
 * Reports a conflict between the overlay network and this machine's links, addresses or store.
 * @param storeAddresses addresses that are not IPv4 are ignored
 */
export function findNetworkOverlap(
  state: NetworkState,
  { network, external, devices }: Pick<LeaseCheckContext, 'network' | 'external' | 'devices'>,
  storeAddresses: readonly string[],
): ProblemWithHint | undefined {
  const { connected, stores } = extractLocalTopology(state, { network, devices }, storeAddresses)
  const kindOf = (name: string | undefined): string => state.links.find((link) => link.name === name)?.kind ?? 'none'
  const routes = connected.flatMap(({ net, route: { device } }) =>
    device === external.device || outwardKinds.has(kindOf(device)) ? [{ destination: net, device: device ?? '?' }] : [],
  )
  const addresses = [external.interfaceAddress, external.publicIp].flatMap((text) => {
    const ip = parseIp4(text)
    return ip === undefined ? [] : [{ ip, device: external.device }]
  })
  return networkConflicts({ network, routes, addresses, stores })[0]
}

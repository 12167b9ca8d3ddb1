/** Computes the minimal commands from one network state to another, changing only owned objects. */

import type { NetworkCommand } from './command.ts'
import { MultiMap } from './multi-map.ts'
import {
  addressKey,
  emptyNetworkState,
  type ForwardingEntry,
  type Link,
  type Neighbour,
  type NetworkState,
  type Route,
  routeKey,
  type VxlanOptions,
} from './network-state.ts'
import { explainUnownedDevice, isConnectedRoute, isOurRoute, type OwnershipRules } from './ownership.ts'
import { containsPrefix, isInsideAnyPrefix, type Prefix, parsePrefix, parsePrefixes } from './prefix.ts'

/** A desired object that is not created, because it would replace one that the overlay does not own. */
export type OwnershipConflict =
  /** A device has the desired name, but the overlay does not own it. */
  | { readonly kind: 'foreign-device'; readonly link: Link; readonly why: string }
  /** The destination has a connected route or a blackhole-type route, which must not be replaced. */
  | { readonly kind: 'connected-route'; readonly route: Route; readonly existing: Route }

/** The commands to run, in order, and the refused changes. */
export type NetworkPlan = {
  readonly commands: readonly NetworkCommand[]
  readonly refusals: readonly OwnershipConflict[]
}

/**
 * Plans the commands that turn the owned objects of `observed` into `desired`. Applying the plan and diffing again
 * gives an empty plan.
 *
 * Additions come first, in the order links, addresses, FDB entries, neighbours, routes, so that no route has an unknown
 * next hop. Deletions follow in reverse. Old addresses are an exception: they go before routes are set, because the
 * kernel rejects a next hop that is a local address, and after new ones are added, because a device loses its routes
 * with its last address.
 *
 * Objects on a refused device, or on a `tun` device that does not exist yet, are left out. Of two desired objects with
 * the same key, the first wins.
 */
export function diffNetworkState(
  desired: NetworkState,
  observed: NetworkState,
  ownership: OwnershipRules,
): NetworkPlan {
  const links = diffLinks(desired, observed, ownership)
  const scope: Scope = { desired, observed, ownership, ...links }
  const addresses = diffAddresses(scope)
  const forwarding = diffForwarding(scope)
  const neighbours = diffNeighbours(scope)
  const routes = diffRoutes(scope)
  return {
    commands: [
      ...links.commands,
      ...addresses.upsert,
      ...addresses.remove,
      ...forwarding.upsert,
      ...neighbours.upsert,
      ...routes.upsert,
      ...routes.remove,
      ...neighbours.remove,
      ...forwarding.remove,
    ],
    refusals: [...links.refusals, ...routes.refusals],
  }
}

/** Plans the removal of all owned objects. */
export const planOwnedObjectRemoval = (observed: NetworkState, ownership: OwnershipRules): NetworkPlan =>
  diffNetworkState(emptyNetworkState, observed, ownership)

type Changes = { readonly upsert: readonly NetworkCommand[]; readonly remove: readonly NetworkCommand[] }

type LinkChanges = NetworkPlan & {
  /** Owned devices that exist and stay; their addresses and entries are compared. */
  readonly kept: ReadonlySet<string>
  /** The devices that routes may use once the plan's link commands have run. */
  readonly usable: ReadonlySet<string>
  /** The usable devices that are owned; only they get addresses, neighbours and FDB entries. */
  readonly ours: ReadonlySet<string>
  /** The devices that the plan deletes. The kernel removes their routes and neighbours with them. */
  readonly vanishing: ReadonlySet<string>
}

type Scope = Omit<LinkChanges, 'commands' | 'refusals'> & {
  readonly desired: NetworkState
  readonly observed: NetworkState
  readonly ownership: OwnershipRules
}

function diffLinks(desired: NetworkState, observed: NetworkState, ownership: OwnershipRules): LinkChanges {
  const commands: NetworkCommand[] = []
  const refusals: OwnershipConflict[] = []
  const [kept, vanishing] = [new Set<string>(), new Set<string>()]
  const usable = new Set(observed.links.map(({ name }) => name))
  const present = new Map(observed.links.map((link) => [link.name, link]))
  const wanted = new Map(desired.links.toReversed().map((link) => [link.name, link]))
  const add = (link: Link): void => {
    commands.push({ kind: 'add-link', link }, upAndMarked(link, ownership))
    usable.add(link.name)
  }
  for (const owned of ownership.devices) {
    const [link, target] = [present.get(owned.name), wanted.get(owned.name)]
    if (link === undefined) {
      if (target !== undefined && owned.kind === 'vxlan') add(target)
      continue
    }
    const why = explainUnownedDevice(link, owned, observed, ownership)
    if (why !== undefined) {
      usable.delete(link.name)
      if (target !== undefined) refusals.push({ kind: 'foreign-device', link, why })
    } else if (owned.kind === 'tun' || (target !== undefined && sameDevice(target, link))) {
      kept.add(link.name)
      if (target !== undefined) commands.push(...setLink(target, link, ownership))
    } else {
      vanishing.add(link.name)
      usable.delete(link.name)
      commands.push({ kind: 'delete-link', device: link.name })
      if (target !== undefined) add(target)
    }
  }
  const ours = new Set(ownership.devices.map(({ name }) => name).filter((name) => usable.has(name)))
  return { commands, refusals, kept, usable, ours, vanishing }
}

const upAndMarked = ({ name, up }: Link, { mark }: OwnershipRules): NetworkCommand => ({
  kind: 'set-link',
  device: name,
  ...(mark === undefined ? {} : { alias: mark }),
  up,
})

function setLink(target: Link, link: Link, { mark }: OwnershipRules): readonly NetworkCommand[] {
  const change = {
    ...(target.mtu === link.mtu ? {} : { mtu: target.mtu }),
    ...(target.mac === undefined || target.mac === link.mac ? {} : { mac: target.mac }),
    ...(mark === undefined || mark === link.alias ? {} : { alias: mark }),
    ...(target.up === link.up ? {} : { up: target.up }),
  }
  return Object.keys(change).length === 0 ? [] : [{ kind: 'set-link', device: link.name, ...change }]
}

/** Whether a device can be kept. Its kind and vxlan options cannot be changed, so a difference means recreating it. */
function sameDevice(target: Link, link: Link): boolean {
  const [a, b] = [target.vxlan, link.vxlan]
  if (target.kind !== link.kind || a === undefined || b === undefined) return target.kind === link.kind && a === b
  const compared: readonly (keyof VxlanOptions)[] = ['vni', 'underlay', 'local', 'port', 'learning', 'gbp', 'group']
  return compared.every((option) => a[option] === b[option])
}

function diffAddresses({ desired, observed, ownership, kept, ours }: Scope): Changes {
  const networks = parsePrefixes(ownership.networks)
  const present = new Set(observed.addresses.filter(({ device }) => kept.has(device)).map(addressKey))
  const wanted = new Map(desired.addresses.map((address) => [addressKey(address), address]))
  return {
    upsert: [...wanted.values()]
      .filter((address) => ours.has(address.device) && !present.has(addressKey(address)))
      .map((address) => ({ kind: 'add-address', address })),
    remove: observed.addresses
      .filter(
        (address) =>
          kept.has(address.device) && !wanted.has(addressKey(address)) && isInsideAnyPrefix(networks, address.address),
      )
      .map((address) => ({ kind: 'delete-address', address })),
  }
}

function diffForwarding({ desired, observed, kept, ours }: Scope): Changes {
  const upsert: NetworkCommand[] = []
  const remove: NetworkCommand[] = []
  for (const device of ours) {
    const there = kept.has(device) ? observed.forwarding.filter((entry) => entry.device === device) : []
    const present = new MultiMap(there, ({ mac }) => mac)
    const wanted = new Map<string, ForwardingEntry>()
    for (const entry of desired.forwarding) {
      if (entry.device !== device || wanted.has(entry.mac)) continue
      wanted.set(entry.mac, entry)
      const [first, more] = [present.first(entry.mac), present.more(entry.mac)]
      const same = first?.remote === entry.remote || more.some(({ remote }) => remote === entry.remote)
      // `bridge fdb replace` changes only the first remote of a MAC address, and leaves the others.
      if (!same) upsert.push({ kind: 'replace-forwarding-entry', entry })
    }
    for (const entry of there) {
      const target = wanted.get(entry.mac)
      if (target !== undefined && entry.remote === target.remote) continue
      const replaced = target !== undefined && entry === present.first(entry.mac)
      const kept = replaced && !present.more(entry.mac).some(({ remote }) => remote === target.remote)
      if (!kept) remove.push({ kind: 'delete-forwarding-entry', entry })
    }
  }
  return { upsert, remove }
}

function diffNeighbours({ desired, observed, kept, ours }: Scope): Changes {
  const upsert: NetworkCommand[] = []
  const remove: NetworkCommand[] = []
  for (const device of ours) {
    const present = new Map<string, Neighbour>()
    if (kept.has(device)) {
      for (const neighbour of observed.neighbours) if (neighbour.device === device) present.set(neighbour.ip, neighbour)
    }
    const wanted = new Set<string>()
    for (const neighbour of desired.neighbours) {
      if (neighbour.device !== device || wanted.has(neighbour.ip)) continue
      wanted.add(neighbour.ip)
      const there = present.get(neighbour.ip)
      const same = there !== undefined && there.mac === neighbour.mac && there.permanent !== false
      if (!same) upsert.push({ kind: 'replace-neighbour', neighbour })
    }
    for (const neighbour of present.values()) {
      if (neighbour.permanent !== false && !wanted.has(neighbour.ip))
        remove.push({ kind: 'delete-neighbour', neighbour })
    }
  }
  return { upsert, remove }
}

function diffRoutes(scope: Scope): Changes & Pick<NetworkPlan, 'refusals'> {
  const { desired, observed, ownership, usable, vanishing, kept } = scope
  const networks = parsePrefixes(ownership.networks)
  const there =
    vanishing.size === 0 ? observed.routes : observed.routes.filter(({ device }) => !vanishing.has(device ?? ''))
  const present = new MultiMap(there, routeKey)
  const connected = connectedInside(there, networks, kept)
  const upsert: NetworkCommand[] = []
  const remove: NetworkCommand[] = []
  const refusals: OwnershipConflict[] = []
  /** For each route key (destination and metric), the observed route that the plan keeps or replaces. */
  const settled = new Map<string, Route | undefined>()
  const deleted = new Set<Route>()
  for (const route of desired.routes) {
    const key = routeKey(route)
    if (settled.has(key) || (route.device !== undefined && !usable.has(route.device))) continue
    const [first, more] = [present.first(key), present.more(key)]
    const isInTheWay = (other: Route | undefined) => other !== undefined && isUntouchable(other, kept)
    const untouchable = (isInTheWay(first) ? first : more.find(isInTheWay)) ?? covering(connected, route)
    if (untouchable !== undefined) {
      refusals.push({ kind: 'connected-route', route, existing: untouchable })
      continue
    }
    const protocol = route.protocol ?? ownership.routeProtocol
    if (first !== undefined && sameRoute(route, protocol, first)) {
      settled.set(key, first)
      continue
    }
    const match = more.find((other) => sameRoute(route, protocol, other))
    // `ip route replace` changes only the first route with this destination and metric, and leaves the others.
    settled.set(key, match ?? first)
    if (match !== undefined) continue
    // Delete duplicate routes first: after `ip route replace`, a delete by this gateway would hit the new route.
    for (const twin of more) {
      if (twin.gateway !== route.gateway || !isOurRoute(twin, networks, kept, ownership)) continue
      upsert.push({ kind: 'delete-route', route: twin })
      deleted.add(twin)
    }
    upsert.push({ kind: 'replace-route', route: { ...route, protocol } })
  }
  for (const route of there) {
    const key = routeKey(route)
    if (settled.get(key) === route || deleted.has(route)) continue
    if (isOurRoute(route, networks, kept, ownership)) remove.push({ kind: 'delete-route', route })
  }
  return { upsert, remove, refusals }
}

function sameRoute(target: Route, protocol: string, route: Route): boolean {
  return (
    route.type === undefined &&
    target.gateway === route.gateway &&
    (target.device === undefined || target.device === route.device) &&
    (target.onlink ?? false) === (route.onlink ?? false) &&
    target.source === route.source &&
    protocol === route.protocol &&
    (target.scope === undefined || target.scope === route.scope)
  )
}

/** Whether a route must never be replaced: a blackhole-type route, or a connected route of a device we do not own. */
const isUntouchable = (route: Route, ourDevices: ReadonlySet<string>): boolean =>
  route.type !== undefined || (isConnectedRoute(route) && !ourDevices.has(route.device ?? ''))

type Connected = { readonly route: Route; readonly prefix: Prefix }

/** Other devices' connected routes inside the overlay networks. A peer route inside one would divert its traffic. */
function connectedInside(routes: readonly Route[], networks: readonly Prefix[], ourDevices: ReadonlySet<string>) {
  return routes.flatMap((route): Connected[] => {
    if (!isConnectedRoute(route) || ourDevices.has(route.device ?? '')) return []
    const prefix = parsePrefix(route.destination)
    return prefix && networks.some((network) => containsPrefix(network, prefix)) ? [{ route, prefix }] : []
  })
}

function covering(connected: readonly Connected[], { destination }: Route): Route | undefined {
  if (connected.length === 0) return undefined
  const inner = parsePrefix(destination)
  return inner && connected.find(({ prefix }) => containsPrefix(prefix, inner))?.route
}

/** A model of how the kernel applies `ip` commands, used by the fake kernel and for the real adapter's cached state. */

import type { NetworkCommand } from './command.ts'
import type { CommandFailureReason } from './kernel.ts'
import {
  type Address,
  addressKey,
  type ForwardingEntry,
  type Link,
  type Neighbour,
  type NetworkState,
  type Route,
  routeKey,
} from './network-state.ts'
import { isConnectedRoute } from './ownership.ts'
import { containsPrefix, type Prefix, parsePrefix } from './prefix.ts'

/** Why the model rejects a command, with the error text that the kernel would give. */
export type SimulatedKernelError = { readonly reason: CommandFailureReason; readonly text: string }

/** An in-memory model of a machine's links, addresses, routes and neighbours, updated by each command. */
export class SimulatedNetworkStack {
  readonly #links = new Map<string, Link>()
  readonly #addresses = new Map<string, Address>()
  /** The routes by destination and metric. Routes with the same key are in the kernel's order. */
  readonly #routes = new Map<string, readonly Route[]>()
  readonly #neighbours = new Map<string, Neighbour>()
  readonly #forwarding = new Map<string, readonly ForwardingEntry[]>()
  #state: NetworkState | undefined
  /** A cache of the connected routes, which no command creates. */
  #connected: readonly { readonly device: string | undefined; readonly prefix: Prefix | undefined }[] | undefined

  constructor(state: NetworkState) {
    for (const link of state.links) this.#links.set(link.name, link)
    for (const address of state.addresses) this.#addresses.set(addressKey(address), address)
    for (const route of state.routes) append(this.#routes, routeKey(route), route)
    for (const neighbour of state.neighbours) this.#neighbours.set(neighbourKey(neighbour), neighbour)
    for (const entry of state.forwarding) append(this.#forwarding, entryKey(entry), entry)
  }

  /** The current state. The same object is returned until the next command. */
  state(): NetworkState {
    this.#state ??= {
      links: [...this.#links.values()],
      addresses: [...this.#addresses.values()],
      routes: flattened(this.#routes),
      neighbours: [...this.#neighbours.values()],
      forwarding: flattened(this.#forwarding),
    }
    return this.#state
  }

  /** The routes to a destination, whatever their metric. */
  routesTo(destination: string): readonly Route[] {
    const usual = this.#routes.get(destination)
    return usual ?? this.state().routes.filter((route) => route.destination === destination)
  }

  neighbour(device: string, ip: string): Neighbour | undefined {
    return this.#neighbours.get(`${device} ${ip}`)
  }

  forwarding(device: string, mac: string): readonly ForwardingEntry[] {
    return this.#forwarding.get(`${device} ${mac}`) ?? []
  }

  link(name: string): Link | undefined {
    return this.#links.get(name)
  }

  hasAddress(device: string, address: string): boolean {
    return this.#addresses.has(`${device} ${address}`)
  }

  /** Applies a command as the kernel would. Returns the kernel's error, or `undefined` on success or a no-op. */
  apply(command: NetworkCommand): SimulatedKernelError | undefined {
    this.#state = undefined
    switch (command.kind) {
      case 'add-link':
        return this.#addLink(command.link)
      case 'delete-link':
        this.#deleteLink(command.device)
        return undefined
      case 'set-link':
        return this.#setLink(command)
      case 'add-address':
        return this.#on(command.address.device, () => this.#addresses.set(addressKey(command.address), command.address))
      case 'delete-address':
        this.#addresses.delete(addressKey(command.address))
        return undefined
      case 'replace-route': {
        const device = command.route.device ?? this.#deviceTowards(command.route.gateway)
        const route = device === undefined ? command.route : { ...command.route, device }
        if (this.#isOwnAddress(device, route.gateway)) {
          return { reason: 'unreachable', text: 'Error: Nexthop has invalid gateway.' }
        }
        const replace = (): void => {
          const [, ...others] = this.#routes.get(routeKey(route)) ?? []
          this.#routes.set(routeKey(route), [route, ...others])
        }
        if (device === undefined) return void replace()
        if (this.link(device)?.up === false)
          return { reason: 'unreachable', text: 'RTNETLINK answers: Network is down' }
        return this.#on(device, replace)
      }
      case 'delete-route':
        remove(this.#routes, routeKey(command.route), (route) => sameTarget(route, command.route))
        return undefined
      case 'replace-neighbour':
        return this.#on(command.neighbour.device, () =>
          this.#neighbours.set(neighbourKey(command.neighbour), { ...command.neighbour, permanent: true }),
        )
      case 'delete-neighbour':
        this.#neighbours.delete(neighbourKey(command.neighbour))
        return undefined
      case 'replace-forwarding-entry': {
        const { entry } = command
        return this.#on(entry.device, () => {
          const there = this.forwarding(entry.device, entry.mac)
          if (there.some(({ remote }) => remote === entry.remote)) return
          this.#forwarding.set(entryKey(entry), [entry, ...there.slice(1)])
        })
      }
      case 'delete-forwarding-entry':
        remove(this.#forwarding, entryKey(command.entry), ({ remote }) => remote === command.entry.remote)
        return undefined
      default:
        return command satisfies never
    }
  }

  /** The kernel rejects a gateway that is an address of the same device. */
  #isOwnAddress(device: string | undefined, gateway: string | undefined): boolean {
    if (gateway === undefined) return false
    for (const { device: of, address } of this.#addresses.values()) {
      if (of === device && address.split('/')[0] === gateway) return true
    }
    return false
  }

  /** Adds a device, which starts down. */
  #addLink(link: Link): SimulatedKernelError | undefined {
    const { name, vxlan } = link
    if (this.#links.has(name)) return { reason: 'exists', text: 'RTNETLINK answers: File exists' }
    if (vxlan?.underlay !== undefined && !this.#links.has(vxlan.underlay)) return noDevice(vxlan.underlay)
    // Two vxlan devices cannot share a VNI and port. The kernel makes exceptions, which the overlay never needs.
    const isTaken = (other: Link) => other.vxlan?.vni === vxlan?.vni && other.vxlan?.port === vxlan?.port
    if (vxlan !== undefined && [...this.#links.values()].some(isTaken)) {
      return { reason: 'exists', text: 'Error: A VXLAN device with the specified VNI already exists.' }
    }
    this.#links.set(name, { ...link, up: false })
    return undefined
  }

  /** Deletes a link and, as the kernel does, every vxlan device that uses it as its underlay. */
  #deleteLink(device: string): void {
    this.#links.delete(device)
    this.#forget(device)
    for (const { name, vxlan } of [...this.#links.values()]) if (vxlan?.underlay === device) this.#deleteLink(name)
  }

  #setLink(command: NetworkCommand & { readonly kind: 'set-link' }): SimulatedKernelError | undefined {
    return this.#on(command.device, (link) => {
      const { mtu = link.mtu, mac = link.mac, alias = link.alias, up = link.up } = command
      if (link.up && !up) this.#forgetRoutes(link.name)
      this.#links.set(link.name, { ...link, mtu, up, mac, alias })
    })
  }

  #on(device: string, change: (link: Link) => unknown): SimulatedKernelError | undefined {
    const link = this.#links.get(device)
    if (link === undefined) return noDevice(device)
    change(link)
    return undefined
  }

  /** The device through which a gateway is on-link. The kernel fills it in when a route is added without a device. */
  #deviceTowards(gateway: string | undefined): string | undefined {
    const target = gateway === undefined ? undefined : parsePrefix(gateway)
    if (target === undefined) return undefined
    this.#connected ??= [...this.#routes.values()]
      .flat()
      .filter(isConnectedRoute)
      .flatMap(({ destination, device }) => ({ device, prefix: parsePrefix(destination) }))
    return this.#connected.find(({ prefix }) => prefix !== undefined && containsPrefix(prefix, target))?.device
  }

  #forget(device: string): void {
    this.#forgetRoutes(device)
    for (const map of [this.#addresses, this.#neighbours]) {
      for (const [key, value] of map) if (value.device === device) map.delete(key)
    }
    for (const [key, [first]] of this.#forwarding) if (first?.device === device) this.#forwarding.delete(key)
  }

  #forgetRoutes(device: string): void {
    this.#connected = undefined
    for (const key of [...this.#routes.keys()]) remove(this.#routes, key, (route) => route.device === device)
  }
}

const neighbourKey = ({ device, ip }: Neighbour): string => `${device} ${ip}`
const entryKey = ({ device, mac }: ForwardingEntry): string => `${device} ${mac}`

const noDevice = (device: string): SimulatedKernelError => ({
  reason: 'no-device',
  text: `Cannot find device "${device}"`,
})

/** Whether a route matches a delete command, which may omit fields. */
const sameTarget = (a: Route, b: Route): boolean =>
  (b.gateway === undefined || a.gateway === b.gateway) &&
  (b.device === undefined || a.device === b.device) &&
  (b.protocol === undefined || a.protocol === b.protocol)

/** Concatenates the map's arrays. It uses a loop, because `flat` is several times slower with thousands of keys. */
function flattened<Value>(map: ReadonlyMap<string, readonly Value[]>): readonly Value[] {
  const all: Value[] = []
  for (const values of map.values()) for (const value of values) all.push(value)
  return all
}

function append<Value>(map: Map<string, readonly Value[]>, key: string, value: Value): void {
  map.set(key, [...(map.get(key) ?? []), value])
}

function remove<Value>(map: Map<string, readonly Value[]>, key: string, goes: (value: Value) => boolean): void {
  const rest = (map.get(key) ?? []).filter((value) => !goes(value))
  if (rest.length === 0) map.delete(key)
  else map.set(key, rest)
}

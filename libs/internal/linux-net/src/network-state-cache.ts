/** A cache of the kernel's network state: the last full read, plus the commands that this process has applied since. */

import type { NetworkCommand, NetworkState, OwnershipRules } from '@cluster/net-state'
import { isInsideAnyPrefix, type Prefix, parsePrefixes, SimulatedNetworkStack } from '@cluster/net-state'
import type { MonitorEvent } from './monitor-line.ts'

/** Caches the kernel's network state, and decides whether an `ip monitor` event is a change by another program. */
export class NetworkStateCache {
  readonly #model: SimulatedNetworkStack
  readonly #networks: readonly Prefix[]
  readonly #ours: ReadonlySet<string>
  readonly #underlay: string | undefined

  constructor(state: NetworkState, { networks, devices, underlay }: OwnershipRules) {
    this.#model = new SimulatedNetworkStack(state)
    this.#networks = parsePrefixes(networks)
    this.#ours = new Set(devices.map(({ name }) => name))
    this.#underlay = underlay
  }

  state(): NetworkState {
    return this.#model.state()
  }

  /** Applies a command that the kernel has accepted. */
  follow(command: NetworkCommand): void {
    this.#model.apply(command)
  }

  /** Whether an event concerns an owned device, the underlay link, or an address or route inside the networks. */
  concerns(event: MonitorEvent): boolean {
    const isOnOurs = event.device !== undefined && this.#ours.has(event.device)
    if (event.kind === 'neighbour' || event.kind === 'forwarding') return isOnOurs
    if (event.kind === 'route') {
      // The kernel adds and removes routes such as fe80::/64 with each device, so its own routes are ignored.
      return isInsideAnyPrefix(this.#networks, event.destination) || (isOnOurs && event.protocol !== 'kernel')
    }
    if (isOnOurs || event.device === this.#underlay) return true
    return event.kind === 'address' && isInsideAnyPrefix(this.#networks, event.address)
  }

  /** Whether an `ip monitor` event differs from the cached state. An event caused by our own command does not. */
  isOutsideChange(event: MonitorEvent): boolean {
    switch (event.kind) {
      case 'link': {
        const link = this.#model.link(event.device)
        if (event.gone || link === undefined) return event.gone !== (link === undefined)
        return link.mtu !== event.mtu || link.up !== event.up
      }
      case 'address':
        return this.#model.hasAddress(event.device, event.address) === event.gone
      case 'route': {
        const known = this.#model.routesTo(event.destination).some(({ gateway, device, protocol }) => {
          // If a route was added without a device, the kernel chose one, so any device matches.
          const same = gateway === event.gateway && (device === undefined || device === event.device)
          return same && (protocol === event.protocol || event.protocol === 'unknown')
        })
        return known === event.gone
      }
      case 'neighbour': {
        const known = this.#model.neighbour(event.device, event.ip)
        // Entries that the kernel learns are not changes, unless they replace a permanent entry.
        if (event.gone || !event.permanent) return known !== undefined
        return known?.mac !== event.mac
      }
      case 'forwarding': {
        const known = this.#model.forwarding(event.device, event.mac).some(({ remote }) => remote === event.remote)
        return known === event.gone
      }
      default:
        return event satisfies never
    }
  }
}

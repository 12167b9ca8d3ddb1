/**
 * The interface to a machine's kernel networking: read its state, apply commands, and watch for changes.
 * `openIprouteAdapter` is the real implementation and `createModelKernel` of `@cluster/testing` the fake.
 */
import type { Handle } from '@cluster/prelude'
import type { NetworkCommand } from './command.ts'
import type { FirewallBackend, ObservedFirewallRules, OverlayFirewallConfig } from './filter.ts'
import type { NetworkState } from './network-state.ts'
import type { OwnershipRules } from './ownership.ts'

/** Why a command had no effect. */
export type CommandFailureReason =
  /** The process may not change the network. */
  | 'no-permission'
  /** The kernel lacks the device type: its module is not loaded. */
  | 'unsupported'
  /** The device that the command names does not exist. */
  | 'no-device'
  /** The route's gateway is not on a directly connected network. */
  | 'unreachable'
  /** The object already exists. */
  | 'exists'
  /** The command was not tried, because its device could not be created. */
  | 'skipped'
  | 'other'

/** One command that had no effect. */
export type CommandFailure = {
  readonly command: NetworkCommand
  readonly reason: CommandFailureReason
  /** The error message of the kernel or the program. */
  readonly text: string
  /** A remedy, if one is known. */
  readonly hint?: string
}

/** Whether a small packet and one of the full size came back from the other end of a tunnel. */
export type TunnelProbe = 'answered' | 'only-small' | 'silent'

/** The closed UDP port to which a probe is sent, as in traceroute. The answer is an ICMP error. */
export const probePort = 33_434

/** Counts of incoming packets that the kernel dropped silently. */
export type PacketDrops = {
  /** UDP and TCP packets with a wrong checksum, including tunnelled ones. */
  readonly wrongChecksum: number
  /** Packets dropped by a strict `rp_filter`, because the route back to the sender uses another link. */
  readonly reversePath: number
}

/** The result of `ip route get`. */
export type RouteLookup = {
  /** The next hop; absent if the address is on-link or belongs to this machine. */
  readonly gateway?: string | undefined
  readonly device: string
  readonly source?: string | undefined
}

/** A change to the kernel's network state that another program made. The caller should read the state again. */
export type KernelChange = {
  readonly kind: 'link' | 'address' | 'route' | 'neighbour' | 'forwarding' | 'unknown'
  /** The line that `ip monitor` printed, for the log. */
  readonly text: string
}

/** The part of `Kernel` that manages firewall rules (nftables or iptables). All methods are idempotent. */
export interface KernelPacketFilter {
  /** Which packet filter the rules go into; decided once, at the first use. */
  mode(signal?: AbortSignal): Promise<FirewallBackend>
  /** Reads the current rules of one network. */
  observe(network: string, signal?: AbortSignal): Promise<ObservedFirewallRules>
  /** The rules of all programs, as nft lists them; empty if nft is missing or fails. */
  listRuleset(signal?: AbortSignal): Promise<string>
  /**
   * Corrects the rules of one network in one transaction.
   * @returns the missing and surplus lines; empty if the rules were already correct
   */
  sync(filter: OverlayFirewallConfig, signal?: AbortSignal): Promise<readonly string[]>
  /** Removes all rules of one network, from both nftables and iptables. */
  remove(network: string, signal?: AbortSignal): Promise<void>
}

/**
 * A machine's kernel networking. It is level-triggered: `changes` only says that `observe` is due. In between, `known`
 * caches the state, including our own commands, so a peer's change needs no new read:
 * `apply(diff(desired, kernel.known() ?? await kernel.observe(…), ownership).commands)`.
 */
export interface Kernel extends Handle {
  /**
   * Reads all links and addresses, the main table's routes, and the neighbours and FDB entries of the owned devices. It
   * rejects instead of returning a partial state.
   */
  observe(ownership: OwnershipRules, signal?: AbortSignal): Promise<NetworkState>
  /**
   * The last observation plus the commands applied since. `undefined` before the first one, after a failed command, and
   * after an outside change.
   */
  known(): NetworkState | undefined
  /** Applies the commands in their order; one that fails does not stop the others. */
  apply(commands: readonly NetworkCommand[], signal?: AbortSignal): Promise<readonly CommandFailure[]>
  /** Yields changes made by other programs, coalesced, until the signal aborts. Missed events appear as `unknown`. */
  changes(signal: AbortSignal): AsyncIterable<KernelChange>
  /** Counts dropped incoming packets for one second; `undefined` if this host cannot report them. */
  watchDrops(signal?: AbortSignal): Promise<PacketDrops | undefined>
  /** Sends a small packet and one of `mtu` bytes to an address in the overlay; `undefined` if this host cannot. */
  probeTunnel(address: string, mtu: number, signal?: AbortSignal): Promise<TunnelProbe | undefined>
  /** Deletes all devices, addresses, routes, neighbours, FDB entries and firewall rules that `ownership` selects. */
  removeAll(ownership: OwnershipRules, signal?: AbortSignal): Promise<readonly CommandFailure[]>
  readonly filter: KernelPacketFilter
}

/**
 * A machine's network as data: the observed state, the desired state, and the minimal commands from one to the other.
 * No I/O, so this entry point works on any operating system.
 * @packageDocumentation
 */
export { commandText, type NetworkCommand } from './command.ts'
export { diffNetworkState, type NetworkPlan, type OwnershipConflict, planOwnedObjectRemoval } from './diff.ts'
export type { FirewallBackend } from './filter.ts'
export {
  type FirewallPlan,
  type ObservedFirewallRules,
  type OverlayFirewallConfig,
  planFirewallChanges,
} from './filter.ts'
export type { CommandFailure, Kernel, KernelChange, KernelPacketFilter, PacketDrops } from './kernel.ts'
export {
  type Address,
  emptyNetworkState,
  type ForwardingEntry,
  type Link,
  type Neighbour,
  type NetworkState,
  type Route,
} from './network-state.ts'
export type { OwnedDevice, OwnershipRules } from './ownership.ts'
export type { OpenUdpTunnel, UdpTunnel, UdpTunnelCounters, UdpTunnelOptions, UdpTunnelPeer } from './udp-tunnel.ts'

/**
 * A machine's network as data: the observed state, the desired state, and the minimal commands from one to the other.
 * No I/O, so this entry point works on any operating system.
 * @packageDocumentation
 */

export { commandDeviceName, commandText, iprouteProgramFor, type NetworkCommand, renderIpBatchLine } from './command.ts'
export { diffNetworkState, type NetworkPlan, type OwnershipConflict, planOwnedObjectRemoval } from './diff.ts'
export { chooseExternalInterface, type ExternalInterface, type InterfaceOptions } from './external-interface.ts'
export {
  desiredFirewallRules,
  extractOwnIptablesRules,
  type FirewallBackend,
  type FirewallPlan,
  firewallTableAndChainNames,
  type ObservedFirewallRules,
  type OverlayFirewallConfig,
  parseNftListing,
  planFirewallChanges,
  usesIptables,
} from './filter.ts'
export type {
  CommandFailure,
  CommandFailureReason,
  Kernel,
  KernelChange,
  KernelPacketFilter,
  PacketDrops,
  RouteLookup,
  TunnelProbe,
} from './kernel.ts'
export { probePort } from './kernel.ts'
export { SimulatedNetworkStack } from './model-network.ts'
export {
  type Address,
  emptyNetworkState,
  type ForwardingEntry,
  type Link,
  type Neighbour,
  type NetworkState,
  type Route,
  type VxlanOptions,
} from './network-state.ts'
export { adoptedRoutes, type OwnedDevice, type OwnershipRules, routeProtocol } from './ownership.ts'
export { KernelChangeCoalescer } from './pending-change.ts'
export { isAddress, isInsideAnyPrefix, normaliseDestination, type Prefix, parsePrefixes } from './prefix.ts'
export type {
  OpenUdpTunnel,
  UdpTunnel,
  UdpTunnelCounters,
  UdpTunnelDropReason,
  UdpTunnelOptions,
  UdpTunnelPeer,
} from './udp-tunnel.ts'

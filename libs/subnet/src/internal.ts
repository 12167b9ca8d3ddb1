/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { flannelV09AllocationPolicy } from './allocate.ts'
export { readBackendField, readVtepMac } from './backend-data.ts'
export { backendTypes, parseBackendOptions, type UdpOptions, type VxlanOptions } from './backend-options.ts'
export { configLengthMax } from './config-fields.ts'
export {
  podmanCreateArguments,
  renderDockerOptions,
  renderNspawnFiles,
  renderPodmanDefaultNetwork,
} from './container-options.ts'
export { defaultNetworkPrefix, defaultSubnetFile, flannelDefaults } from './defaults.ts'
export { type DeviceAddress, findBridgeOutsideSubnet } from './engine-bridge.ts'
export {
  type BlockingChain,
  findBlockingChain,
  findForwardingPath,
  listRulesetCommand,
  parseRouteTable,
} from './foreign-firewall.ts'
export {
  formatIp4,
  formatIp6,
  formatNet4,
  formatNet6,
  ip4PrefixSize,
  isUnicastHostAddress,
  net4Contains,
  nets4Overlap,
  parseIp6,
  parseNet4,
  parseNet6,
  toIp4,
  unsetIp4,
} from './ip-net.ts'
export { jsonDepthMax } from './json-text.ts'
export {
  describeSubnet,
  leaseTtlSeconds,
  leaseValueLengthMax,
  parseLeaseAttributes,
  sameSubnet,
  subnetKey,
  subnetsOverlap,
} from './lease.ts'
export { encodeOwnedLease, foreignLeaseMessage, isLeasableSubnetKey, readLeaseOwner } from './lease-owner.ts'
export { networkConflicts } from './local-conflicts.ts'
export { coversWholeNetwork, planAllocation } from './plan-allocation.ts'
export { leaseExpiryMs, renewalDelayMs } from './renewal.ts'
export { findSourceNetworkProblem } from './source-networks.ts'
export { type AcquireLeaseOptions, acquireLease, type HeldLease, toLeaseListing } from './store/acquire-lease.ts'
export { createLeaseRenewer } from './store/hold-lease.ts'
export { createKeyspace, type Keyspace, networkRangeOptions } from './store/keyspace.ts'
export { releaseLease } from './store/release-lease.ts'
export { readStoredLease } from './store/stored-lease.ts'
export { parseEnvFile, parsePreviousSubnet, parseSubnetEnv } from './subnet-env.ts'

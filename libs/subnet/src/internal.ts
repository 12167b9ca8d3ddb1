/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { flannelV09AllocationPolicy } from './allocate.ts'
export { readBackendField, readVtepMac } from './backend-data.ts'
export { backendTypes } from './backend-options.ts'
export { configLengthMax } from './config-fields.ts'
export { defaultNetworkPrefix, defaultSubnetFile, flannelDefaults } from './defaults.ts'
export { type DeviceAddress, findBridgeOutsideSubnet } from './engine-bridge.ts'
export {
  ip4PrefixSize,
  isUnicastHostAddress,
  net4Contains,
  nets4Overlap,
  toIp4,
  unsetIp4,
} from './ip-net.ts'
export { jsonDepthMax } from './json-text.ts'
export { describeSubnet, leaseTtlSeconds, leaseValueLengthMax, sameSubnet, subnetsOverlap } from './lease.ts'
export { encodeOwnedLease, foreignLeaseMessage, isLeasableSubnetKey, readLeaseOwner } from './lease-owner.ts'
export { networkConflicts } from './local-conflicts.ts'
export { coversWholeNetwork } from './plan-allocation.ts'
export { findSourceNetworkProblem } from './source-networks.ts'
export { parseEnvFile, parsePreviousSubnet } from './subnet-env.ts'

/**
 * Which machine owns which subnet? `allocateSubnets` decides for a list of named hosts. The rest is for machines that
 * coordinate through a store in flannel's format: network configuration, leases, allocation, renewal, the subnet file
 * and container options. Pure functions.
 * @packageDocumentation
 */

export {
  type Allocation,
  type AllocationAnswer,
  type AllocationStep,
  beginAllocation,
  continueAllocation,
  isFinished,
} from './allocate.ts'
export { allocateSubnets } from './allocate-subnets.ts'
export type { ConfigProblem } from './config-members.ts'
export {
  podmanCreateArguments,
  renderDockerOptions,
  renderNspawnFiles,
  renderPodmanDefault,
} from './container-options.ts'
export { defaultNetworkPrefix, defaultSubnetFile } from './defaults.ts'
export { type AllocationErrorCode, SubnetError, type SubnetErrorCode } from './errors.ts'
export {
  contains4,
  contains6,
  formatIp4,
  formatIp6,
  formatNet4,
  formatNet6,
  type Ip4,
  type Ip6,
  type Net4,
  type Net6,
  overlap4,
  overlap6,
  parseIp4,
  parseIp6,
  parseNet4,
  parseNet6,
} from './ip-net.ts'
export {
  encodeAttributes,
  type Lease,
  type LeaseAttributes,
  type LeaseReading,
  parseAttributes,
  parseSubnetKey,
  readLease,
  type Subnet,
  subnetKey,
} from './lease.ts'
export { type NetworkConfig, parseNetworkConfig } from './network-config.ts'
export {
  type AllocationPlan,
  type ListedLease,
  type Listing,
  planAllocation,
  type SubnetRequest,
} from './plan-allocation.ts'
export { leaseEndMs, renewalDelayMs } from './renewal.ts'
export { parseSubnetEnv, renderSubnetEnv, type SubnetEnv } from './subnet-env.ts'

// For sibling packages, and for the tests that compare with recorded flannel behaviour.

export { type AllocationPolicy, originalPolicy } from './allocate.ts'
export { backendOptions, type UdpOptions, type VxlanOptions } from './backend-options.ts'
export { configLengthMax } from './config-members.ts'
export { isMachineAddress, size4, toIp4, unsetIp4 } from './ip-net.ts'
export { jsonDepthMax } from './json-text.ts'
export {
  describeSubnet,
  type LeaseFault,
  leaseTtlSeconds,
  leaseValueLengthMax,
  sameSubnet,
  subnetsOverlap,
} from './lease.ts'
export { networkConflicts } from './local-conflicts.ts'
export type { ConfigProfile } from './network-config.ts'
export { isTooWide } from './plan-allocation.ts'
export { parseVariables, previousSubnet } from './subnet-env.ts'

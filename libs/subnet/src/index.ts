/**
 * A subnet for each host. `acquireSubnet` leases one from a shared store, in flannel's format. `allocateSubnets` divides a
 * network among a list of hosts. `beginAllocation` gives the decisions of `acquireSubnet` as pure steps.
 * @packageDocumentation
 */

export type { Kv } from '@cluster/kv'
export type { Clock, JsonValue, Random, Result } from '@cluster/prelude'
export {
  type AllocationPolicy,
  type AllocationState,
  type AllocationStep,
  type AllocationStepResult,
  beginAllocation,
  continueAllocation,
  isAllocationFinished,
} from './allocate.ts'
export { allocateSubnets } from './allocate-subnets.ts'
export type { ConfigProblem } from './config-fields.ts'
export { type AllocationErrorCode, isSubnetError, SubnetError, type SubnetErrorCode } from './errors.ts'
export { type Ip4, type Ip6, type Net4, type Net6, parseIp4 } from './ip-net.ts'
export {
  encodeLeaseAttributes,
  type InvalidLeaseReason,
  type Lease,
  type LeaseAttributes,
  type ParsedLease,
  readLease,
  type Subnet,
} from './lease.ts'
export {
  type ConfigValidationProfile,
  type NetworkConfig,
  type ParsedNetworkConfig,
  parseNetworkConfig,
} from './network-config.ts'
export type { LeaseListing, ListedLease, SubnetRequest } from './plan-allocation.ts'
export {
  type AcquireSubnetOptions,
  acquireSubnet,
  type LeasedSubnet,
  listSubnets,
  type SubnetLease,
} from './store/acquire-subnet.ts'
export type { StoreOptions } from './store/store-call.ts'
export { renderSubnetEnv, type SubnetEnv } from './subnet-env.ts'

/**
 * Queries about this machine, as a separate entry point so that CLI tools need not load the rest of this package.
 * @packageDocumentation
 */

export {
  describeHostAddressRefusal,
  findHostAddress,
  findPublicIp,
  type HostAddress,
  type HostAddressOptions,
  type HostAddressRefusal,
} from './host-address.ts'
export {
  findInterfaceToward,
  hasHostAddress,
  isInSubnetOf,
  listInterfaceAddresses,
  ownAddresses,
} from './host-network.ts'
export { nodeCommand } from './node-command.ts'
export { isSystemdRestartingService, isSystemdShuttingDown } from './stop-reason.ts'

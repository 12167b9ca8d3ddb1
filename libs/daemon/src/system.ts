/**
 * Queries about this machine, as a separate entry point so that CLI tools need not load the rest of this package.
 * @packageDocumentation
 */

export { nodeCommand } from './node-command.ts'
export { findPublicIp } from './public-ip.ts'
export { isSystemdRestartingService, isSystemdShuttingDown } from './stop-reason.ts'

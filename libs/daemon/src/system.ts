/**
 * Facts about this machine, for command lines that do not need the rest of a daemon.
 * @packageDocumentation
 */

export { isSystemdRestartingService } from './is-restarting.ts'
export { findPublicIp } from './public-ip.ts'

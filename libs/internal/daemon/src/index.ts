/**
 * The process-level parts of a daemon, which libraries do not need: configuration, logs, metrics, signals and systemd
 * readiness.
 *
 * A daemon's `main.ts` reads its configuration with `readConfig`, creates a logger, and calls `runDaemon`.
 * @packageDocumentation
 */

export { type Configuration, readConfig } from './config.ts'
export type { ConfigDeclaration, ConfigInput } from './config-declaration.ts'
export { parseConfigFile } from './config-file.ts'
export { DaemonError, type DaemonErrorCode } from './errors.ts'
export { mapFlag, pathFlag, quotedListFlag, secretFlag, splitQuoted } from './flag-types.ts'
export { type GoFlagNotice, type GoFlagsResult, readGoStyleFlags } from './go-config.ts'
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
export { renderLogFields, toSingleLine } from './log-line.ts'
export { createLogger, type LogLevel, logFormats } from './logger.ts'
export { createMetrics, createProcessMetrics, type Metrics } from './metrics.ts'
export { nodeCommand } from './node-command.ts'
export { createSystemdNotifier } from './notify.ts'
export { redactUrlCredentials } from './printable.ts'
export { nodeProcessControl, type ProcessControl } from './process-host.ts'
export { type DaemonLifecycle, exitCodeForError, runDaemon } from './run.ts'
export { Secret } from './secret.ts'
export { isSystemdRestartingService, isSystemdShuttingDown } from './stop-reason.ts'

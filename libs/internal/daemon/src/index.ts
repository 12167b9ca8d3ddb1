/**
 * The process-level parts of a daemon, which libraries do not need: configuration, logs, metrics, signals and systemd
 * readiness.
 *
 * A daemon's `main.ts` reads its configuration with `readConfig`, creates a logger, and calls `runDaemon`.
 * @packageDocumentation
 */
export { type Configuration, readConfig } from './config.ts'
export type { ConfigDeclaration, ConfigInput } from './config-declaration.ts'
export { DaemonError, type DaemonErrorCode } from './errors.ts'
export { mapFlag, pathFlag, quotedListFlag, secretFlag } from './flag-types.ts'
export { createLogger, type LogLevel, logFormats } from './logger.ts'
export { createMetrics, createProcessMetrics, type Metrics } from './metrics.ts'
export { createSystemdNotifier } from './notify.ts'
export { redactUrlCredentials } from './printable.ts'
export { type DaemonLifecycle, runDaemon } from './run.ts'
export { Secret } from './secret.ts'

// For daemons that replace a Go program and keep its flags and log format.

export { type GoFlagNotice, readGoStyleFlags } from './go-config.ts'
export { renderLogFields, toSingleLine } from './log-line.ts'
export { nodeProcessControl, type ProcessControl } from './process-host.ts'
export { exitCodeForError } from './run.ts'

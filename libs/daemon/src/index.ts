/**
 * What every daemon of the cluster needs and no library should have to know: configuration, log, metrics, signals, and
 * readiness for systemd.
 *
 * `main.ts` of a daemon reads its configuration with `readConfig`, makes a logger, and hands the rest to `runDaemon`.
 * @packageDocumentation
 */
export { type Configuration, readConfig } from './config.ts'
export type { ConfigDeclaration, ConfigInput } from './config-declaration.ts'
export { DaemonError, type DaemonErrorCode } from './errors.ts'
export { mapFlag, pathFlag, quotedListFlag, secretFlag } from './flag-types.ts'
export { createLogger, type LogLevel, logFormats } from './logger.ts'
export { createMetrics, createProcessMetrics, type Metrics } from './metrics.ts'
export { createNotifier } from './notify.ts'
export { type DaemonContext, runDaemon } from './run.ts'
export { Secret } from './secret.ts'

// For daemons that take the place of one written in Go, with its flags and its log.

export { type GoConfigRemark, readGoConfig } from './go-config.ts'
export { oneLine, renderLogFields } from './log-line.ts'
export { nodeHost, type ProcessHost } from './process-host.ts'
export { exitCodeOf } from './run.ts'

/**
 * Options, flags, variables and configuration file of a daemon, without the rest: for a program that answers `--help` and
 * commands at once.
 * @packageDocumentation
 */

export type { ConfigInput } from './config-declaration.ts'
export { parseConfigFile } from './config-file.ts'
export { secretFlag } from './flag-types.ts'
export { type GoConfigReading, type GoConfigRemark, readGoConfig } from './go-config.ts'
export type { Secret } from './secret.ts'

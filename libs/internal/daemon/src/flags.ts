/**
 * Only the configuration readers, for programs that must answer `--help` and commands without loading the rest of a
 * daemon.
 * @packageDocumentation
 */

export type { ConfigInput } from './config-declaration.ts'
export { parseConfigFile } from './config-file.ts'
export { secretFlag } from './flag-types.ts'
export { type GoFlagNotice, type GoFlagsResult, readGoStyleFlags } from './go-config.ts'
export type { Secret } from './secret.ts'

/** The context that flanneld's commands receive. */
import type { FlagSetting, Io } from '@cluster/cli'
import type { NetworkFile, StoreConfig } from './config.ts'
import type { MachinePorts } from './machine-ports.ts'

export type Context = {
  readonly io: Io
  /** The networks that the global flags and their variables select. */
  readonly networks: readonly NetworkFile[]
  readonly store: StoreConfig
  /** The global flags that were set, by their key in the daemon's flag table. */
  readonly globals: ReadonlyMap<string, FlagSetting>
  /** Direct access to the store and the kernel, used when no daemon is running. */
  readonly machine: MachinePorts
  /** Fires at the first interrupt. */
  readonly signal: AbortSignal
}

/** The context that flanneld's commands receive. */
import type { FlagSetting, Io } from '@cluster/cli'
import type { NetworkSubnetFile, StoreConfig } from './config.ts'
import type { HostAdapters } from './machine-ports.ts'

export type FlanneldCommandContext = {
  readonly io: Io
  /** The overlay networks that the global flags or `FLANNELD_*` variables select, each with its subnet file. */
  readonly networks: readonly NetworkSubnetFile[]
  readonly store: StoreConfig
  /** The global flags that were set, by their key in the daemon's flag table. */
  readonly globals: ReadonlyMap<string, FlagSetting>
  /** Direct access to the store and the kernel, used when no daemon is running. */
  readonly machine: HostAdapters
  /** Fires at the first interrupt. */
  readonly signal: AbortSignal
}

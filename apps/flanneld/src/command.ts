/** What the commands for people are given. */
import type { FlagSetting, Io } from '@cluster/cli'
import type { NetworkFile, StoreConfig } from './config.ts'
import type { MachinePorts } from './machine-ports.ts'

export type Context = {
  readonly io: Io
  /** From the flags that the commands share with the daemon, and their variables. */
  readonly networks: readonly NetworkFile[]
  readonly store: StoreConfig
  /** The global flags that were set, by their key in the daemon's flag table. */
  readonly globals: ReadonlyMap<string, FlagSetting>
  /** What is asked where no daemon runs. */
  readonly machine: MachinePorts
  /** Fires at the first interrupt. */
  readonly signal: AbortSignal
}

/** The interfaces that let subcommands reach etcd and the kernel when no daemon runs. Implementations load lazily. */
import type { ExternalInterfaceFinder } from '@cluster/flannel'
import type { EtcdStore } from '@cluster/kv-client'
import type { Kernel } from '@cluster/net-state'
import { silentLogger } from '@cluster/prelude'
import type { FlanneldConfig, StoreConfig } from './config.ts'

export type HostAdapters = {
  readonly connectStore: (config: StoreConfig) => Promise<EtcdStore>
  readonly openIprouteAdapter: (config: Pick<FlanneldConfig, 'filter'>) => Promise<Kernel>
  readonly findExternal: (config: Pick<FlanneldConfig, 'external'>) => ExternalInterfaceFinder
}

/** The production implementations, which use this machine's kernel and the configured etcd. */
export const hostAdapters: HostAdapters = {
  connectStore: async (config) => (await import('./connect-store.ts')).connectStore(config, silentLogger),
  openIprouteAdapter: async (config) => (await import('./machine-kernel.ts')).openHostKernelAdapter(config),
  findExternal: (config) => async (signal) =>
    (await import('./external.ts')).createInterfaceFinder(config, silentLogger)(signal),
}

import type { HealthProber, UnitManager } from '@cluster/unit-manager'
import type { DaemonContext, LocalMachineIdentity, MachineRebooter, MachineShutdown } from '../controller.ts'
import type { LargeFiles } from '../large-files/large-files.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import type { StoreIdentity } from '../registry/store-replacement.ts'
import type { Checkpointer, CheckpointStorage } from './checkpoint.ts'
import type { DataInventoryKeeper } from './data-inventory.ts'
import type { DataJobs } from './data-jobs-port.ts'
import type { MachineAndBootId } from './ended-runs.ts'
import type { FileSetStorage } from './file-sets.ts'
import type { OneOffTasks } from './one-off-tasks.ts'
import type { Registration } from './registration.ts'
import type { SystemdStateCache } from './runtime-cache.ts'
import type { SecretSets } from './secret-sets.ts'

/** The dependencies of the controllers that every machine runs. */
export type AgentContext = DaemonContext & {
  /** This machine. Its metadata can change at run time. */
  readonly machine: () => LocalMachineIdentity & {
    readonly bootId: string
    readonly publicIp: string
    readonly localIp?: string | undefined
  }
  readonly here: MachineAndBootId
  readonly observed: Pick<ObservedCluster, 'view' | 'onChange'>
  readonly zoneFile?: CheckpointStorage | undefined
  readonly versionFile?: CheckpointStorage | undefined
  readonly registration: Registration
  readonly units: UnitManager
  readonly prober: HealthProber
  readonly fileSetStorage?: FileSetStorage | undefined
  readonly largeFiles?: LargeFiles | undefined
  readonly dataJobs?: DataJobs | undefined
  readonly inventory: DataInventoryKeeper
  readonly oneOffTasks: OneOffTasks
  readonly storeIdentity: StoreIdentity
  readonly secretSets: SecretSets
  readonly shutdown?: MachineShutdown | undefined
  readonly rebooter: MachineRebooter
  readonly runtimeCache: SystemdStateCache
  readonly checkpointer: Checkpointer
}

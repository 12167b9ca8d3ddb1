/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { isAccessDenied } from './api/access.ts'
export { importWhatIf } from './api/import-what-if.ts'
export { homesBeforeTask, planDataRecords } from './leader/placement/data-records.ts'
export { createIncrementalPlan } from './leader/placement/incremental-plan.ts'
export { createRolloutPlanner } from './leader/rollout/rollout-planner.ts'
export {
  type CopyResult,
  copyStoreKeys,
  type FinishMigrationResult,
  finishMigration,
  type StoreMigrationOptions,
  switchStore,
} from './migration/migrate-store.ts'
export { awaitAgents } from './registry/awaited-agents.ts'
export { engineVersion } from './registry/cluster-version.ts'
export { defaultPrefix } from './registry/default-prefix.ts'
export { swapDataRecord } from './registry/key-client.ts'
export { defaultLargeFileQuotaBytes } from './registry/large-files.ts'
export { storeCertifiedAddresses } from './registry/machine-address.ts'
export { type RemainingClaim, type RemoveMachineOptions, removeMachineRecords } from './registry/remove-machine.ts'
export { registryLimits } from './registry/stored-value.ts'
export { createClusterViewReader } from './registry/view-reader.ts'
export { linkPath } from './streams/protocol.ts'
export { watchProbeIntervalMs } from './watch-probe-interval.ts'

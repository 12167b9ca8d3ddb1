/**
 * The program `fleet-data`, which saves and restores the data of units with restic, and fleetd's end of it.
 *
 * @packageDocumentation
 */

export { machinePorts } from './adapters/machine.ts'
export { runResticForOperator } from './adapters/restic.ts'
export { runBackup } from './backup-run.ts'
export { runCopyTask } from './copies.ts'
export { createDataJobs } from './data-jobs.ts'
export { classifyResticError, DataFailureError, damaged, failureOf } from './failure.ts'
export { findAbandonedJournals } from './job-files.ts'
export type { DataContext, DataPorts, Repository, RepositoryCall, SaveRequest, ServiceState, Units } from './ports.ts'
export { discardJournal } from './restore.ts'
export { openDirectory } from './safe-path.ts'
export type { StoredSnapshot } from './snapshots.ts'
export type { Mount, VolumeStorage } from './storage.ts'
export { runTask } from './task-run.ts'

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
export { failureOf } from './failure.ts'
export { runTask } from './task-run.ts'

/**
 * The program `fleet-data`, which saves and restores the data of units with restic, and fleetd's end of it.
 *
 * @packageDocumentation
 */

export { runBackup } from './backup-run.ts'
export { createDataJobs } from './data-jobs.ts'
export { failureOf } from './failure.ts'
export { runResticForOperator } from './restic.ts'
export { runTask } from './task-run.ts'

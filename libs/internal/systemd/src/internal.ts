/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { runBackup } from './backup/backup-run.ts'
export { createDataJobs } from './backup/data-jobs.ts'
export { failureOf } from './backup/failure.ts'
export { runResticForOperator } from './backup/restic.ts'
export { runTask } from './backup/task-run.ts'
export { scanJournal } from './journal.ts'
export { stopOrphanedContainers } from './orphaned-containers.ts'
export { isRebootRequired, startRebootTarget } from './reboot.ts'

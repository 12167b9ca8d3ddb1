/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export {
  applicationSchema,
  automaticRollbackTarget,
  countSchema,
  isUpdating,
  retainedRevisions,
} from './application.ts'
export { fitsBudget } from './budget.ts'
export { shownPath } from './build/archive.ts'
export { readShareable } from './build/blob-collector.ts'
export { encodeRevision, sha256Hex } from './build/encoding.ts'
export { attributesOf, walkShippedPath } from './build/file-sets.ts'
export { streamOfContent } from './build/large-file.ts'
export { isResolvedByApply } from './build/lint-units.ts'
export { blobPathOf, imageDirectoryOf, type OciDescriptor, ociConfigSchema, readOciLayout } from './build/oci-layout.ts'
export { errorAt, warningAt } from './build/problem.ts'
export { findHiddenUnitDirectory, readUnitSources } from './build/read-units.ts'
export { walkTree } from './build/source-tree.ts'
export { expandUnitPath } from './build/unit-paths.ts'
export {
  historyLength,
  isGoodDataTakenOver,
  missingSecretRefusals,
  newestNumber,
  promoteApplication,
  proposeSecretChange,
  rollbackTarget,
  wantedRevision,
  withGivenSecrets,
} from './commit.ts'
export {
  type BackupRecord,
  backupRecordSchema,
  type DataReport,
  dataReportSchema,
  destroyingRefusal,
  isPausedOn,
  isTransferring,
  knowsRepository,
  type Transfer,
  taskMachineOf,
} from './data/backup-record.ts'
export { type BackedUpPlace, type BackupSet, backupSecretName, readBackupSet } from './data/backup-set.ts'
export {
  type BackupOrders,
  type BackupResult,
  backupResultSchema,
  type DataFailure,
  type DataTask,
  type DataTaskResult,
  listedSnapshotsMax,
  type Snapshot,
  taskResultSchema,
} from './data/data-job.ts'
export {
  type BackupObservation,
  hasWayBack,
  isUntouched,
  planBackupRecord,
  transferDeadlineMs,
  withFailedTransfer,
} from './data/plan-backup.ts'
export { isEligibleMachine } from './eligibility.ts'
export { secretsOfCause } from './facts/cause.ts'
export { factKey, type Stored } from './facts/fact.ts'
export { quoteLengthMax } from './facts/failure.ts'
export { downgradeCommand } from './facts/refusal.ts'
export { findDowngrades, keptAfterFailure, withKeptGroups } from './kept-groups.ts'
export { mayGatherAdditions, onlyAdds } from './name-growth.ts'
export {
  declaredPorts,
  findNameConflict,
  hasName,
  hostLabel,
  joinName,
  nameOfUnit,
  nameRecordSchema,
  splitName,
} from './names.ts'
export { changedSources, foreignUnitRefusals, sharedResourceRefusals, unitsThatRestart } from './plan.ts'
export { activeRecords } from './planner/plan-application.ts'
export { isSlotOf, rebootQueue, rebootSlotStates, rebootSources } from './reboot/reboot.ts'
export { storeObjection } from './reboot/store-health.ts'
export { currentOrNextWindow } from './reboot/window.ts'
export { createPredecessorFinder, homeUnitOf, isHomeUnit } from './renames.ts'
export { type FileSet, fileSetDirectory, isLargeFile, type LargeFileEntry, revisionLimits } from './revision.ts'
export { instanceName, replicaCount, tiedGroups, wantedRecord } from './revision-instances.ts'
export { bindSecrets, mayNeedSecrets, revisionSecrets, secretSetOf } from './secret-binding.ts'
export { groupStepsSchema, rebalanceCause, stepRequestSchema } from './steps.ts'

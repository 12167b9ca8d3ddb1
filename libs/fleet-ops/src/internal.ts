/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export {
  countReady,
  haltedRemedy,
  isFailingLater,
  renderApplicationOutcome,
  renderRevisionFailure,
  renderUpdateFailure,
} from './applications/outcome-text.ts'
export { readRevisionFacts } from './applications/revision-facts.ts'
export { findChangedSecrets } from './applications/secret-values.ts'
export { readSourceChange } from './applications/source-change.ts'
export { waitsForItself } from './applications/watch-application.ts'
export {
  type CertifiedMachines,
  findCertifiedMachines,
  readCertifiedMachines,
  renewCertificates,
  rotateAuthority,
  waitForRevocations,
} from './cluster/certificates.ts'
export {
  accessVerbs,
  areRolesEnforced,
  checkAccess,
  rolesOffText,
} from './cluster/check-access.ts'
export { isGlobalUnit, toSchedulerUnits } from './cluster/cluster-snapshot.ts'
export { backupsOn, withMovableData } from './cluster/drain.ts'
export { filterMachines, findMachine, findMachines, findUpMachine } from './cluster/find-machine.ts'
export { findUnitOrMachine } from './cluster/find-unit-or-machine.ts'
export { type InventoryMachine, readInventory } from './cluster/inventory.ts'
export { labelScenario, parseLabelChanges } from './cluster/label-changes.ts'
export {
  isMachineUp,
  machineArgument,
  machineIdAndAddress,
  machineLabel,
  machinesById,
  shortMachineId,
  withMachineLabels,
} from './cluster/machine-label.ts'
export { resolveSshTarget } from './cluster/machine-target.ts'
export { readKnownMachines, readKnownMachinesOrNone, readMachines } from './cluster/read-snapshot.ts'
export { defaultRebalanceMoves, followRebalance } from './cluster/rebalance.ts'
export { stepWaitsOf } from './cluster/step-progress.ts'
export { derivePeerUrl, findStoreMembers, pollStoreMembership } from './cluster/store-members.ts'
export { describeFaultTolerance, describeStoreMember, storeMemberAddress } from './cluster/store-text.ts'
export { listTimers, type TimerStatus } from './cluster/timers.ts'
export { type RebootEvent, requestReboots, waitForReboots } from './cluster/wait-for-reboots.ts'
export { conflictReason, ifSupported, undefinedIfNotFound } from './context.ts'
export {
  describeBackup,
  describeCopy,
  describeTransfer,
  failedBackup,
  failedRestore,
  findBackup,
  findWayWithData,
  formatBytes,
  shortSnapshotId,
  transferUnderWay,
  withDataCommand,
} from './data/backups.ts'
export {
  backupProgressText,
  describeTransferPlan,
  renderBackupOutcome,
  renderTransferOutcome,
} from './data/outcome-text.ts'
export { requireBackup, runFirstBackups } from './data/run-backup.ts'
export { hasLostItsHome, timeLeftMs } from './data/transfer.ts'
export { checkHost } from './doctor/check-host.ts'
export {
  checkNameServerStatus,
  checkResolver,
  findNameServerPortConflict,
  isNameServerEnabled,
} from './doctor/check-name-server.ts'
export type { HostCheckResult, HostProbe, HostProblemKind } from './doctor/host-probe.ts'
export { createArrivalCheck } from './effects/arrivals.ts'
export { createDrainCheck, drainProgress } from './effects/drain.ts'
export { createMoveCheck, isMoveUnderWay } from './effects/move.ts'
export { judgeRebalanceMove, openRebalanceMoves, type RebalanceMoveOutcome } from './effects/rebalance.ts'
export { judgeReboot } from './effects/reboot.ts'
export { createRolloutCheck, instancesOf } from './effects/rollout.ts'
export { failureEventToError } from './errors.ts'
export { explainUnit } from './explain/explain-unit.ts'
export {
  describeReasonGroup,
  expandPlacementReasons,
  groupBy,
  groupPlacementReasons,
} from './explain/machine-reasons.ts'
export { locateLine, renderFailureDetails, renderFailureReasons } from './explain/reason-text.ts'
export { isRebooting, rebootingMachineIds, waitForRebootText } from './explain/rebooting.ts'
export {
  adviseOnData,
  adviseOnRefusedMove,
  findUnitsWithData,
  leaveDataCommand,
  stickyRemedy,
  unprotectedText,
  wayWithData,
} from './explain/unit-data.ts'
export { newHomeFixes } from './explain/why.ts'
export { quadletSuffix } from './files/quadlet-types.ts'
export { expandFileGlobs } from './files/read-unit-files.ts'
export { isTemplate, type LineLocator } from './files/unit-argument.ts'
export { chooseUnitSource, formatFileLine, storedUnitSource } from './files/unit-source.ts'
export { formatAge, formatUtcMinute } from './format-age.ts'
export { largeFileProblems } from './health/application-checks.ts'
export { backupProblem } from './health/backup-checks.ts'
export { jobProblems } from './health/job-checks.ts'
export { recordHealthMetrics } from './health/metrics.ts'
export { problemKinds } from './health/problem.ts'
export { describeRemedy, remedySteps, withMachineArguments } from './health/remedy.ts'
export { explainedUnitsMax } from './health/status.ts'
export { classifyUnits } from './health/unit-health.ts'
export { byMemoryInUse, listUnitUsage, recordUsageMetrics, type UsageRates, withCpuRates } from './health/usage.ts'
export {
  findLogHost,
  formatJournalShort,
  type JournalFormat,
  journalFormats,
  type UnitLogLine,
} from './logs/journal-formats.ts'
export { type LogLocation, locateLogs } from './logs/locate-logs.ts'
export { hasSeveralUnits, logPriorities, logSubjectOf, parseLogPriority } from './logs/log-selection.ts'
export { parseSince } from './logs/since.ts'
export { type ClusterData, type ClusterDetails, createEventMirror } from './mirror/event-mirror.ts'
export { createSharedPlanner } from './mirror/shared-planner.ts'
export { compareLosses, type LossSearch, type PredictedLoss, searchLosses } from './predict/loss-sets.ts'
export { isQuorumLost } from './predict/losses.ts'
export { planQuestions, type QuestionScenario } from './predict/plan-questions.ts'
export { findDataLeftBehind, isDisruptive } from './predict/predict.ts'
export { findUnitsStillToMove, predictMoves } from './predict/predict-moves.ts'
export { describeEffect, describePrediction, describeReboots, type Remark } from './predict/prediction-text.ts'
export { resolveQuestionNames } from './predict/question-names.ts'
export { parseQuestions, renderQuestions } from './predict/questions.ts'
export { predictReboots } from './predict/reboots.ts'
export { runCooperatively } from './predict/run-cooperatively.ts'
export { newMachineChange } from './predict/scenario-changes.ts'
export { renderWhatIfQuestion, whatIfErrorLines } from './predict/what-if.ts'
export { compareNames, joinTruncated, pluralize, shellQuoted } from './text.ts'
export { type AdoptionCandidate, describeUnitFileDrift, planAdoption } from './units/adoption.ts'
export { chooseUnit } from './units/choose-instance.ts'
export { createLoadOnlyCheck } from './units/load-only.ts'
export { findOwners, findSimilarUnitNames, findUnitStates, findUnits, machinesWithUnit } from './units/lookup.ts'
export { reloadUnits } from './units/reload.ts'
export {
  requireApplicationName,
  requireNames,
  requireOne,
  requireOneUnit,
  suggestNames,
  unknownNameError,
} from './units/require-name.ts'
export {
  compileName,
  parseName,
  resolveMirroredName,
  resolveName,
  toUnitSelection,
  unknownNameText,
} from './units/resolve-names.ts'
export { isRestartable } from './units/restart.ts'
export { findTriggeringUnits, planStop } from './units/stop.ts'
export { localFileDiffers } from './units/submission.ts'
export { submissionErrorLines, submissionErrorText, submissionNoticeText } from './units/submission-text.ts'
export { targetStateByVerb } from './units/submit.ts'
export { suggestArgumentFix } from './units/suggest-argument.ts'
export { systemdStates } from './units/systemd-states.ts'
export { poll } from './wait/poll.ts'
export { pollUnits } from './wait/poll-units.ts'
export { createStartOutcomeChecker, hasRestartJobFailed } from './wait/start-outcome.ts'
export { checkStopOutcome } from './wait/stop-outcome.ts'
export { deriveUnitFailureReason, isActiveOrChanging, primaryUnitState } from './wait/unit-status.ts'

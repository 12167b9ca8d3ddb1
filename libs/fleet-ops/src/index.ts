/**
 * Operate a fleet cluster from a program or a web page. Begin with `createFleetOps(client)`: its `start`, `stop`,
 * `restart` and `drain` resolve when the cluster has done the work, or reject with the reason. The functions below it
 * yield the same work as typed events, for many units at once; fleetctl prints those. Nothing here prints.
 * @packageDocumentation
 */

export type { ApplicationFiles } from './applications/apply.ts'
export { type CommitOptions, commitRevision, type RevisionContent } from './applications/commit-revision.ts'
export { type PlanOptions, planRevision } from './applications/plan-revision.ts'
export { listPlannedUnits } from './applications/planned-units.ts'
export {
  type ApplicationPreview,
  hasDifferences,
  onlyAddsUnits,
  type PreviewedPlan,
  previewApplication,
} from './applications/preview.ts'
export { readRevisionFacts } from './applications/revision-facts.ts'
export type { SecretValues } from './applications/secret-values.ts'
export { readSourceChange } from './applications/source-change.ts'
export type { UploadProgress } from './applications/upload-large-files.ts'
export { watchApplication } from './applications/watch-application.ts'
export type { AuthorityOutcome, AuthorityWaitOptions } from './cluster/certificates.ts'
export {
  type CertifiedMachines,
  findCertifiedMachines,
  readCertifiedMachines,
  renewCertificates,
  rotateAuthority,
} from './cluster/certificates.ts'
export { watchClusterChanges } from './cluster/changes.ts'
export type { AccessCheckRequest } from './cluster/check-access.ts'
export { checkAccess } from './cluster/check-access.ts'
export { type FleetSnapshot, isGlobalUnit, toFleetSnapshot } from './cluster/cluster-snapshot.ts'
export { type DrainEvent, type DrainOptions, drain, findBackupsOn, withMovableData } from './cluster/drain.ts'
export { findMachine, findMachines, findUpMachine } from './cluster/find-machine.ts'
export { findUnitOrMachine } from './cluster/find-unit-or-machine.ts'
export { followEvents } from './cluster/follow-events.ts'
export { type InventoryMachine, readInventory } from './cluster/inventory.ts'
export { labelScenario } from './cluster/label-changes.ts'
export type { MachineDetails, MachinesById } from './cluster/machine-label.ts'
export { isMachineUp, machinesById } from './cluster/machine-label.ts'
export { resolveSshTarget } from './cluster/machine-target.ts'
export { readKnownMachines, readMachines, readSnapshot } from './cluster/read-snapshot.ts'
export type { RebalanceEvent } from './cluster/rebalance.ts'
export {
  defaultRebalanceMoves,
  followRebalance,
  proposeRebalance,
  type RebalanceProposal,
} from './cluster/rebalance.ts'
export { type CopiesPendingEvent, removeStoreMember, revokeMachines } from './cluster/remove-members.ts'
export { waitForReencryption } from './cluster/secret-key.ts'
export { findStoreMembers, pollStoreMembership } from './cluster/store-members.ts'
export { listTimers, type TimerStatus } from './cluster/timers.ts'
export {
  cancelReboots,
  type RebootEvent,
  type RebootOutcome,
  type RebootWaitOptions,
  requestReboots,
  waitForReboots,
} from './cluster/wait-for-reboots.ts'
export type { OpsContext } from './context.ts'
export type { BackupEvent, BackupFailure, BackupOutcome, DataTransfer } from './data/backups.ts'
export { findActiveTransfer, findBackup, findBackupFailure, findFailedRestore } from './data/backups.ts'
export { findUnitsLeavingData, type MachineHomes, mayHaveHome, readHomesOn } from './data/homes.ts'
export { type DataEntry, listData } from './data/list-data.ts'
export { requireBackup, runBackup, runFirstBackups } from './data/run-backup.ts'
export { followTransfer, hasLostItsHome, type TransferEvent, type TransferOutcome } from './data/transfer.ts'
export type { DrainProgress, DrainResult } from './effects/drain.ts'
export type { MoveResult } from './effects/move.ts'
export type { PlannedMove } from './effects/rebalance.ts'
export { findOpenRebalanceMoves, type RebalanceMoveOutcome } from './effects/rebalance.ts'
export type { ApplicationEvent, ApplicationGoal, ApplicationOutcome } from './effects/rollout.ts'
export { instancesOf } from './effects/rollout.ts'
export { FleetOpsError, type FleetOpsErrorCode } from './errors.ts'
export type {
  MachineStartResult,
  OperationEvents,
  RestartEvent,
  StartEvent,
  StepEvent,
  StopEvent,
  SubmitEvent,
} from './events.ts'
export type { UnitExplanation } from './explain/explain-unit.ts'
export { explainUnit } from './explain/explain-unit.ts'
export type { MachinePlacementReason, PlacementReasonGroup } from './explain/machine-reasons.ts'
export type { UnprotectedUnit } from './explain/unit-data.ts'
export { findUnitsWithData } from './explain/unit-data.ts'
export {
  explainStoredUnit,
  type PlacementDiagnosis,
  predictUnitPlacement,
  type VerifiedPlacementFix,
} from './explain/why.ts'
export {
  createMemoryFileReader,
  expandFileGlobs,
  type LocalDirectory,
  readUnitFiles,
  type UnitFileReader,
} from './files/read-unit-files.ts'
export {
  type FileReadResult,
  type FoundDropIn,
  parseUnitArguments,
  type UnitArgument,
  type UnitFiles,
} from './files/unit-argument.ts'
export type { FileLine, UnitSource } from './files/unit-source.ts'
export {
  type CallOptions,
  createFleetOps,
  type FleetOps,
  type FleetOpsEvent,
  type TransferOptions,
  type WaitCondition,
} from './fleet-ops.ts'
export { type ApplicationHealth, readApplicationHealth } from './health/application-health.ts'
export { assessCluster, type ClusterStatus } from './health/assess.ts'
export { type ClusterFacts, readClusterFacts } from './health/facts.ts'
export type { ClusterProblem, ProblemKind } from './health/problem.ts'
export { problemKinds } from './health/problem.ts'
export type { Remedy } from './health/remedy.ts'
export { readClusterStatus, readUnitStatuses } from './health/status.ts'
export type { UnitHealth } from './health/unit-health.ts'
export { listUnitUsage, type UsageRates, withCpuRates } from './health/usage.ts'
export { type FailureOutputEvent, readFailureOutput } from './logs/failure-output.ts'
export type { LogLocations } from './logs/locate-logs.ts'
export { type LogLocation, locateLogs } from './logs/locate-logs.ts'
export { toLogSubject } from './logs/log-selection.ts'
export { type ClusterMirror, readMirror, type SchedulingFacts, toClusterMirror } from './mirror/cluster-mirror.ts'
export { compareLosses, type LossSearch, type PredictedLoss, searchLosses } from './predict/loss-sets.ts'
export { planQuestions } from './predict/plan-questions.ts'
export { findDataLeftBehind, predict } from './predict/predict.ts'
export type {
  ClusterLoadSummary,
  HeldMove,
  PredictedEffect,
  PredictedMove,
  Prediction,
  UnplacedUnit,
  WhatIfScenario,
} from './predict/prediction.ts'
export { resolveQuestionNames } from './predict/question-names.ts'
export type { Question } from './predict/questions.ts'
export { predictReboots } from './predict/reboots.ts'
export { planWhatIf, type WhatIfError, type WhatIfPlan, type WhatIfQuestion } from './predict/what-if.ts'
export { type AdoptionCandidate, type AdoptOptions, adoptUnit, planAdoption } from './units/adoption.ts'
export { chooseUnit } from './units/choose-instance.ts'
export { selectUnitsToRun } from './units/load-only.ts'
export { findMachinesWithUnit, findOwners, findUnitStates, findUnits } from './units/lookup.ts'
export { type MoveEvent, type MoveOptions, moveUnit } from './units/move.ts'
export { type ReloadEvent, type ReloadOptions, reloadUnits, selectUnitsToReload } from './units/reload.ts'
export { requireApplicationName, requireNames, requireOneUnit } from './units/require-name.ts'
export {
  compileName,
  type NameContext,
  type ParsedName,
  parseName,
  type ResolvedName,
  type ResolveOptions,
  resolveName,
  resolveNames,
  toUnitSelection,
  type UnitSelection,
} from './units/resolve-names.ts'
export { isRestartable, type RestartOptions, restartUnits } from './units/restart.ts'
export { type ActivateOptions, activateUnits } from './units/start.ts'
export { planStop, type StopOptions, stopUnits } from './units/stop.ts'
export type { SubmissionError, SubmissionNotice, SubmitCommandName } from './units/submission.ts'
export { localFileDiffers } from './units/submission.ts'
export { type SubmitOptions, type SubmittedUnit, submitUnits } from './units/submit.ts'
export { runOperation } from './wait/poll.ts'
export type { AwaitedUnit, WaitGoal, WaitProgressEvent } from './wait/poll-units.ts'
export type { StartOutcome } from './wait/start-outcome.ts'
export type { UnitWithStates } from './wait/unit-status.ts'
export { deriveUnitFailureReason, isActiveOrChanging, primaryUnitState } from './wait/unit-status.ts'
export { type RemovalWaitOptions, waitForRemoval } from './wait/wait-for-removal.ts'

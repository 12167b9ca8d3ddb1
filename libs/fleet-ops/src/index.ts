/**
 * Operate a fleet cluster from a program or a web page. Begin with `createFleetOps(client)`: its `start`, `stop`,
 * `restart` and `drain` resolve when the cluster has done the work, or reject with the reason. The functions below it
 * yield the same work as typed events, for many units at once; fleetctl prints those. Nothing here prints.
 * @packageDocumentation
 */

export type { ApplicationFiles } from './applications/apply.ts'
export { type CommitOptions, commitRevision, type RevisionContent } from './applications/commit-revision.ts'
export { type PlanOptions, planRevision } from './applications/plan-revision.ts'
export type { UploadProgress } from './applications/upload-large-files.ts'
export { watchApplication } from './applications/watch-application.ts'
export { watchClusterChanges } from './cluster/changes.ts'
export { type FleetSnapshot, toFleetSnapshot } from './cluster/cluster-snapshot.ts'
export { type DrainEvent, type DrainOptions, drain } from './cluster/drain.ts'
export { followEvents } from './cluster/follow-events.ts'
export type { MachineDetails, MachinesById } from './cluster/machine-label.ts'
export { readSnapshot } from './cluster/read-snapshot.ts'
export type { OpsContext } from './context.ts'
export type { BackupEvent, BackupFailure, BackupOutcome, DataTransfer } from './data/backups.ts'
export { type DataEntry, listData } from './data/list-data.ts'
export { runBackup } from './data/run-backup.ts'
export { followTransfer, type TransferEvent, type TransferOutcome } from './data/transfer.ts'
export type { DrainProgress, DrainResult } from './effects/drain.ts'
export type { MoveResult } from './effects/move.ts'
export type { ApplicationEvent, ApplicationGoal, ApplicationOutcome } from './effects/rollout.ts'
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
export type { MachinePlacementReason, PlacementReasonGroup } from './explain/machine-reasons.ts'
export type { UnprotectedUnit } from './explain/unit-data.ts'
export {
  explainStoredUnit,
  type PlacementDiagnosis,
  predictUnitPlacement,
  type VerifiedPlacementFix,
} from './explain/why.ts'
export {
  createMemoryFileReader,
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
export { assessCluster, type ClusterStatus } from './health/assess.ts'
export { type ClusterFacts, readClusterFacts } from './health/facts.ts'
export type { ClusterProblem, ProblemKind } from './health/problem.ts'
export type { Remedy } from './health/remedy.ts'
export { readClusterStatus, readUnitStatuses } from './health/status.ts'
export type { UnitHealth } from './health/unit-health.ts'
export { type FailureOutputEvent, readFailureOutput } from './logs/failure-output.ts'
export { type ClusterMirror, readMirror, type SchedulingFacts, toClusterMirror } from './mirror/cluster-mirror.ts'
export { predict } from './predict/predict.ts'
export type {
  ClusterLoadSummary,
  HeldMove,
  PredictedEffect,
  PredictedMove,
  Prediction,
  UnplacedUnit,
  WhatIfScenario,
} from './predict/prediction.ts'
export type { Question } from './predict/questions.ts'
export { planWhatIf, type WhatIfError, type WhatIfPlan, type WhatIfQuestion } from './predict/what-if.ts'
export { selectUnitsToRun } from './units/load-only.ts'
export { type MoveEvent, type MoveOptions, moveUnit } from './units/move.ts'
export {
  type NameContext,
  type ParsedName,
  type ResolvedName,
  type ResolveOptions,
  resolveNames,
  type UnitSelection,
} from './units/resolve-names.ts'
export { type RestartOptions, restartUnits } from './units/restart.ts'
export { type ActivateOptions, activateUnits } from './units/start.ts'
export { type StopOptions, stopUnits } from './units/stop.ts'
export type { SubmissionError, SubmissionNotice, SubmitCommandName } from './units/submission.ts'
export { type SubmitOptions, type SubmittedUnit, submitUnits } from './units/submit.ts'
export { runOperation } from './wait/poll.ts'
export type { AwaitedUnit, WaitGoal, WaitProgressEvent } from './wait/poll-units.ts'
export type { StartOutcome } from './wait/start-outcome.ts'
export type { UnitWithStates } from './wait/unit-status.ts'
export { type RemovalWaitOptions, waitForRemoval } from './wait/wait-for-removal.ts'

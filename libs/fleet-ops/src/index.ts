/**
 * Operate a fleet cluster from a program or a web page. Begin with `createFleetOps(client)`: its `start`, `stop`,
 * `restart` and `drain` resolve when the cluster has done the work, or reject with the reason. The functions below it
 * yield the same work as typed events, for many units at once; fleetctl prints those. Nothing here prints.
 * @packageDocumentation
 */
export { FleetOpsError, type FleetOpsErrorCode, failureEventToError } from './errors.ts'
export { type CallOptions, createFleetOps, type FleetOps, type FleetOpsEvent, type WaitCondition } from './fleet-ops.ts'

// Operations on units, as events.

export {
  defaultRebalanceMoves,
  followRebalance,
  openRebalanceMoves,
  type RebalanceEvent,
  type RebalanceMoveOutcome,
} from './cluster/rebalance.ts'
export type { OpsContext } from './context.ts'
export type {
  MachineStartResult,
  OperationEvents,
  ReplaceEvent,
  RestartEvent,
  StartEvent,
  StopEvent,
  SubmitEvent,
} from './events.ts'
export { type AdoptionCandidate, describeUnitFileDrift, planAdoption } from './units/adoption.ts'
export {
  compileUnitGlob,
  findSimilarUnitNames,
  findUnitStates,
  findUnits,
  findUnitsToDestroy,
  machinesWithUnit,
  type ResolvedUnits,
  resolveUnits,
  suggestUnitNames,
} from './units/lookup.ts'
export { type MoveEvent, type MoveOptions, type MoveResult, moveUnit } from './units/move.ts'
export { type ReloadEvent, type ReloadOptions, reloadUnits } from './units/reload.ts'
export { replaceUnits } from './units/replace.ts'
export { type RestartOptions, restartUnits } from './units/restart.ts'
export { type ActivateOptions, activateUnits } from './units/start.ts'
export { findTriggeringUnits, type StopOptions, stopUnits } from './units/stop.ts'
export {
  localFileDiffers,
  planSubmission,
  type SubmissionError,
  type SubmissionInput,
  type SubmissionNotice,
  type SubmissionPlan,
  type SubmissionStep,
  type SubmitCommandName,
  type VerbLimits,
} from './units/submission.ts'
export {
  type SubmissionErrorText,
  submissionErrorLines,
  submissionErrorText,
  submissionNoticeText,
} from './units/submission-text.ts'
export { type SubmitOptions, type SubmittedUnit, submitUnits, targetStateByVerb } from './units/submit.ts'
export { suggestArgumentFix } from './units/suggest-argument.ts'
export { systemdStates } from './units/systemd-states.ts'
export { runOperation } from './wait/poll.ts'
export { type AwaitedUnit, pollUnits, type WaitGoal, type WaitProgressEvent } from './wait/poll-units.ts'
export { createStartOutcomeChecker, hasRestartJobFailed, type StartOutcome } from './wait/start-outcome.ts'
export { checkStopOutcome } from './wait/stop-outcome.ts'
export {
  deriveUnitFailureReason,
  isActiveOrChanging,
  isUnitRunning,
  notReadyReason,
  primaryUnitState,
  type UnitStatus,
} from './wait/unit-status.ts'
export { type RemovalWaitOptions, waitForRemoval } from './wait/wait-for-removal.ts'

// Applications.

export { type CommitOptions, commitRevision, type RevisionContent } from './applications/commit-revision.ts'
export { countReady, haltedRemedy, renderApplicationOutcome, renderUpdateFailure } from './applications/outcome-text.ts'
export { readSourceChange, type SourceChangeContent } from './applications/source-change.ts'
export {
  type ApplicationEvent,
  type ApplicationGoal,
  type ApplicationOutcome,
  membersOf,
  watchApplication,
} from './applications/watch-application.ts'

// The cluster and its machines.

export { watchClusterChanges } from './cluster/changes.ts'
export {
  type AccessCheckRequest,
  accessVerbs,
  areRolesEnforced,
  checkAccess,
  rolesOffText,
} from './cluster/check-access.ts'
export {
  type ClusterSnapshot,
  isGlobalUnit,
  type ListedMachine,
  type ListedUnitState,
  toClusterSnapshot,
} from './cluster/cluster-snapshot.ts'
export { type DrainEvent, type DrainOptions, type DrainResult, drain, previewDrain } from './cluster/drain.ts'
export { type DrainProgress, drainProgress } from './cluster/drain-progress.ts'
export { filterMachines, findMachine, findMachines, findUpMachine } from './cluster/find-machine.ts'
export { findUnitOrMachine, type UnitOrMachine } from './cluster/find-unit-or-machine.ts'
export { followEvents } from './cluster/follow-events.ts'
export { type InventoryMachine, readInventory } from './cluster/inventory.ts'
export { type LabelImpact, parseLabelChanges, previewLabelChanges } from './cluster/label-changes.ts'
export {
  isMachineUp,
  type MachineDetails,
  type MachinesById,
  machineArgument,
  machineIdAndAddress,
  machineLabel,
  machinesById,
  shortMachineId,
  withMachineLabels,
} from './cluster/machine-label.ts'
export { resolveSshTarget, type SshTarget, type SshTargetError } from './cluster/machine-target.ts'
export {
  type FleetSnapshot,
  readKnownMachines,
  readKnownMachinesOrNone,
  readMachines,
  readSnapshot,
  statesForUnit,
} from './cluster/read-snapshot.ts'
export { derivePeerUrl, findStoreMembers, pollStoreMembership } from './cluster/store-members.ts'
export { describeFaultTolerance, describeStoreMember, storeMemberAddress } from './cluster/store-text.ts'
export { listTimers, type TimerStatus } from './cluster/timers.ts'
export {
  type RebootEvent,
  type RebootOutcome,
  type RebootWaitOptions,
  waitForReboots,
} from './cluster/wait-for-reboots.ts'

// The health of a cluster.

export { assessCluster, type ClusterStatus } from './health/assess.ts'
export { formatUtcMinute } from './health/certificate-checks.ts'
export { type ClusterFacts, readClusterFacts } from './health/facts.ts'
export { recordHealthMetrics } from './health/metrics.ts'
export { type ClusterProblem, type ProblemKind, problemKinds } from './health/problem.ts'
export { explainedUnitsMax, readClusterStatus } from './health/status.ts'
export { classifyUnits, type UnitHealth, type UnitHealthState, unitHealthStates } from './health/unit-health.ts'

// Explaining where units are placed (`why`), and simulating changes (`what-if`).

export {
  type ClusterLoadSummary,
  type PlacementImpact,
  predictMachineLossImpact,
  predictPlacementImpact,
  type UnplacedUnit,
  type WhatIfScenario,
} from './explain/consequences.ts'
export { explainUnit } from './explain/explain-unit.ts'
export {
  expandPlacementReasons,
  groupBy,
  groupPlacementReasons,
  type MachinePlacementReason,
  type PlacementReasonGroup,
} from './explain/machine-reasons.ts'
export { planQuestions, type QuestionScenario } from './explain/plan-questions.ts'
export { parseQuestions, type Question, renderQuestions } from './explain/questions.ts'
export { renderFailureDetails, renderFailureReasons } from './explain/reason-text.ts'
export { runCooperatively } from './explain/run-cooperatively.ts'
export {
  adviseOnData,
  findUnitsWithData,
  leaveDataCommand,
  stickyRemedy,
  type UnprotectedUnit,
  unprotectedText,
} from './explain/unit-data.ts'
export {
  planWhatIf,
  renderWhatIfQuestion,
  type WhatIfError,
  type WhatIfPlan,
  type WhatIfQuestion,
  whatIfErrorLines,
} from './explain/what-if.ts'
export {
  explainStoredUnit,
  leaveDataFix,
  type PlacementDiagnosis,
  predictUnitPlacement,
  type VerifiedPlacementFix,
} from './explain/why.ts'

// Unit names and files, as an operator gives them.

export { isQuadletArgument, quadletSuffix, quadletTypes } from './files/quadlet-types.ts'
export {
  createMemoryFileReader,
  expandFileGlobs,
  type LocalEntry,
  readUnitFiles,
  type UnitFileReader,
} from './files/read-unit-files.ts'
export {
  type FileReadResult,
  type FoundDropIn,
  isGlobPattern,
  isTemplate,
  parseUnitArguments,
  type UnitArgument,
  type UnitFiles,
} from './files/unit-argument.ts'
export {
  chooseUnitSource,
  type FileLine,
  formatFileLine,
  storedUnitSource,
  type UnitSource,
} from './files/unit-source.ts'

// Logs, and the checks of `fleetctl doctor`.

export { checkHost } from './doctor/check-host.ts'
export {
  checkNameServerStatus,
  checkResolver,
  findNameServerPortConflict,
  isNameServerEnabled,
} from './doctor/check-name-server.ts'
export type { HostCheckResult, HostProbe, HostProblemKind } from './doctor/host-probe.ts'
export { findLogHost, formatJournalShort, journalFormats, type UnitLogLine } from './logs/journal-formats.ts'
export { type LogLocation, type LogLocations, locateLogs } from './logs/locate-logs.ts'
export { joinTruncated, pluralize, shellQuoted } from './text.ts'

// The cluster's CA.

export {
  type AuthorityOutcome,
  type CertifiedMachines,
  findCertifiedMachines,
  readCertifiedMachines,
  renewCertificates,
  rotateAuthority,
  waitForRevocations,
} from './cluster/certificates.ts'

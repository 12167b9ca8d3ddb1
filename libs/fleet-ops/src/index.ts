/**
 * Operate a fleet cluster from a program or a web page. Begin with `createFleetOps(client)`: its `start`, `stop`,
 * `restart` and `drain` resolve when the cluster has done the work, or reject with the reason. The functions below it
 * yield the same work as typed events, for many units at once; fleetctl prints those. Nothing here prints.
 * @packageDocumentation
 */
export { FleetOpsError, type FleetOpsErrorCode } from './errors.ts'
export { type CallOptions, createFleetOps, type FleetOps, type FleetOpsEvent, type WaitCondition } from './fleet-ops.ts'

// Operations on units, as events.

export { emptyOnError, type OpsContext } from './context.ts'
export type { MachineStartResult, Operation, RestartEvent, StartEvent, StopEvent, SubmitEvent } from './events.ts'
export { type AdoptionCandidate, describeDrift, planAdoption } from './units/adoption.ts'
export {
  didYouMean,
  findStates,
  findUnits,
  findUnitsToDestroy,
  machinesWithUnit,
  nearestNames,
  type ResolvedUnits,
  resolveUnits,
  unitMatcher,
} from './units/lookup.ts'
export { type RestartOptions, restartUnits } from './units/restart.ts'
export { type ActivateOptions, activateUnits } from './units/start.ts'
export { type StopOptions, stopUnits, triggersOf } from './units/stop.ts'
export {
  localFileDiffers,
  planSubmission,
  type SubmissionError,
  type SubmissionInput,
  type SubmissionNotice,
  type SubmissionPlan,
  type SubmissionStep,
  type SubmittingVerb,
} from './units/submission.ts'
export {
  type SubmissionErrorText,
  submissionErrorLines,
  submissionErrorText,
  submissionNoticeText,
} from './units/submission-text.ts'
export { type SubmitOptions, type SubmittedUnit, submitUnits, targetStateOf } from './units/submit.ts'
export { suggestArgument } from './units/suggest-argument.ts'
export { systemdStates } from './units/systemd-states.ts'
export { runOperation } from './wait/poll.ts'
export { type PendingUnit, pollUnits, type WaitGoal, type WaitingEvent } from './wait/poll-units.ts'
export { isRestartRefused, type StartOutcome } from './wait/start-outcome.ts'
export { isActive, isUp, primaryState, type UnitStatus, unitReasonOf } from './wait/unit-status.ts'
export { type RemovalOptions, waitForRemoval } from './wait/wait-for-removal.ts'

// The cluster and its machines.

export { clusterChanges } from './cluster/changes.ts'
export { type AccessQuestion, accessVerbs, checkAccess } from './cluster/check-access.ts'
export {
  type ClusterSnapshot,
  createSnapshot,
  isGlobal,
  type ListedMachine,
  type ListedState,
} from './cluster/cluster-snapshot.ts'
export { type DrainEvent, type DrainOptions, type DrainResult, drain, previewDrain } from './cluster/drain.ts'
export { type DrainProgress, drainProgress } from './cluster/drain-progress.ts'
export { filterMachines, findMachine, findMachines } from './cluster/find-machine.ts'
export {
  type MachinesById,
  machineLabel,
  machinesById,
  shortMachineId,
  withMachineLabels,
} from './cluster/machine-label.ts'
export { type MachineTarget, type MachineTargetError, resolveMachineTarget } from './cluster/machine-target.ts'
export { type FleetSnapshot, readMachines, readSnapshot, statesOf } from './cluster/read-snapshot.ts'
export {
  type ClusterProblem,
  type ClusterStatus,
  explainedUnitsMax,
  formatUtcMinute,
  problemKinds,
  readClusterStatus,
  type UnitCounts,
} from './cluster/status.ts'
export { findStoreMembers, peerUrlOf, pollStore } from './cluster/store-members.ts'

// Explaining where units are placed (`why`), and simulating changes (`what-if`).

export {
  type Consequences,
  consequencesOf,
  consequencesOfLoss,
  type LoadSummary,
  type Scenario,
  type UnplacedUnit,
} from './explain/consequences.ts'
export { explainUnit } from './explain/explain-unit.ts'
export { groupBy, groupReasons, type MachineReason, type ReasonGroup } from './explain/machine-reasons.ts'
export { reasonDetails, reasonLines } from './explain/reason-text.ts'
export { runCooperatively } from './explain/run-cooperatively.ts'
export {
  planWhatIf,
  renderWhatIfQuestion,
  type WhatIfError,
  type WhatIfPlan,
  type WhatIfQuestion,
  whatIfErrorLines,
} from './explain/what-if.ts'
export { explainIfStarted, explainStoredUnit, type TestedRemedy, type WhyAnswer } from './explain/why.ts'

// Unit names and files, as an operator gives them.

export { selectDropIns } from './files/drop-ins.ts'
export { isQuadletArgument, quadletSuffix, quadletTypes } from './files/quadlet-types.ts'
export { expandPatterns, memoryFiles, readUnitFiles, type UnitFileReader } from './files/read-unit-files.ts'
export {
  type FoundDropIn,
  type FoundFile,
  isPattern,
  isTemplate,
  parseUnitArguments,
  type UnitArgument,
  type UnitFiles,
} from './files/unit-argument.ts'
export { type FileLine, fileLineText, sourceOf, storedSource, type UnitSource } from './files/unit-source.ts'

// Logs, and the checks of `fleetctl doctor`.

export { checkHost } from './doctor/check-host.ts'
export type { HostCheck, HostProbe } from './doctor/host-probe.ts'
export { formatJournalShort, journalFormats, logHostOf, type UnitLogLine } from './logs/journal-formats.ts'
export { type LogLocation, type LogLocations, locateLogs } from './logs/locate-logs.ts'
export { joinTruncated, pluralize } from './text.ts'

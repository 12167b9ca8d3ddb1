/**
 * The wording of fleetctl and the console: pure functions that parse an argument, or turn a value of the public entries
 * into text. None of them talks to a cluster. Names and sentences may change in any release.
 * @packageDocumentation
 */

export {
  countReady,
  haltedRemedy,
  renderApplicationOutcome,
  renderRevisionFailure,
  renderUpdateFailure,
} from './applications/outcome-text.ts'
export { pruneRefusal } from './applications/plan-revision.ts'
export { waitsForItself } from './applications/watch-application.ts'
export { accessVerbs, rolesOffText } from './cluster/check-access.ts'
export { filterMachines } from './cluster/find-machine.ts'
export { parseLabelChanges } from './cluster/label-changes.ts'
export {
  machineArgument,
  machineIdAndAddress,
  machineLabel,
  shortMachineId,
  withMachineLabels,
} from './cluster/machine-label.ts'
export { describeFaultTolerance, describeStoreMember, storeMemberAddress } from './cluster/store-text.ts'
export { answerLines, conflictAnswer, conflictReason } from './context.ts'
export {
  describeBackup,
  describeCopy,
  describeTransfer,
  findWayWithData,
  formatBytes,
  shortSnapshotId,
  withDataCommand,
} from './data/backups.ts'
export {
  backupProgressText,
  describeTransferPlan,
  renderBackupOutcome,
  renderTransferOutcome,
} from './data/outcome-text.ts'
export { describeReasonGroup, expandPlacementReasons, groupPlacementReasons } from './explain/machine-reasons.ts'
export { locateLine, renderFailureDetails, renderFailureReasons } from './explain/reason-text.ts'
export { waitForRebootText } from './explain/rebooting.ts'
export {
  adviseOnData,
  adviseOnRefusedMove,
  leaveDataCommand,
  stickyRemedy,
  unprotectedText,
} from './explain/unit-data.ts'
export { quadletSuffix } from './files/quadlet-types.ts'
export { isTemplate } from './files/unit-argument.ts'
export { chooseUnitSource, formatFileLine, storedUnitSource } from './files/unit-source.ts'
export { formatAge, formatUtcMinute } from './format-age.ts'
export { describeEnginePause } from './health/engine-pause-text.ts'
export { describeRemedy, remedySteps, withMachineArguments } from './health/remedy.ts'
export { explainedUnitsMax } from './health/status.ts'
export { byMemoryInUse } from './health/usage.ts'
export {
  findLogHost,
  formatJournalShort,
  type JournalFormat,
  journalFormats,
  type UnitLogLine,
} from './logs/journal-formats.ts'
export { hasSeveralUnits, logPriorities, parseLogPriority } from './logs/log-selection.ts'
export { parseSince } from './logs/since.ts'
export { describeEffect, describePrediction, describeReboots, type Remark } from './predict/prediction-text.ts'
export { parseQuestions, renderQuestions } from './predict/questions.ts'
export { renderWhatIfQuestion, whatIfErrorLines } from './predict/what-if.ts'
export { joinTruncated, pluralize, shellQuoted } from './text.ts'
export { describeUnitFileDrift } from './units/adoption.ts'
export { requireOne } from './units/require-name.ts'
export { unknownNameText } from './units/resolve-names.ts'
export { submissionErrorLines, submissionErrorText, submissionNoticeText } from './units/submission-text.ts'
export { targetStateByVerb } from './units/submit.ts'
export { systemdStates } from './units/systemd-states.ts'
export { hasRestartJobFailed } from './wait/start-outcome.ts'

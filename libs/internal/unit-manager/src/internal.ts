/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { createUnitChangeEmitter, type UnitChangeEmitter } from './change-hub.ts'
export { isLifecycleKey, readServiceOptions, trustedClient } from './confinement.ts'
export {
  appendedBlockMarker,
  confinedRestartRecordScript,
  containerStopScript,
  restartPolicyRecordDirectory,
  stripLocalUnitEdits,
  withContainerCleanup,
} from './container-cleanup.ts'
export { defaultUnitsDirectory } from './defaults.ts'
export { explainContainerError } from './diagnose/container-errors.ts'
export {
  dependencyFailedMessage,
  serviceAlreadyActiveMessage,
  triggerNotLoadedMessage,
} from './diagnose/job-problem.ts'
export { isDrainCommand } from './drain.ts'
export { unitNameTakenError } from './errors.ts'
export { describeExecProbe, describeExecTimeout } from './health-probe.ts'
export type { HostUnitFile } from './host-unit.ts'
export { isImagePullCommand } from './image-pull.ts'
export { findImageTags, findRunTags, isImageTag, withImageDigests } from './image-tags.ts'
export {
  isQuotable,
  lastLogLines,
  mainLogLine,
  maskLogLine,
  searchLimits,
  selectPublishedLines,
  toPublishedLine,
  withoutEscapeSequences,
} from './log-tail.ts'
export { requireManageableName, unitTypeOf } from './manageable-name.ts'
export { type PathState, pathStates } from './path-state.ts'
export { canReload, unitReloadError } from './reload.ts'
export { resolveImageTag } from './resolve-tag.ts'
export { hasKnownTimeZone, nextCalendarTime } from './rules/calendar.ts'
export {
  describeCondition,
  type OutputTarget,
  readUnitDefinition,
  type ServiceDefinition,
  type TimerBase,
  type TimerSettings,
  type TimerTrigger,
  type UnitDefinition,
} from './rules/definition.ts'
export { isTerminationSignal, spawnExitCodes } from './rules/exit-status.ts'
export { createFencer, type Fencer } from './rules/fencer.ts'
export { type ActiveStateChange, createJobQueue, type JobQueue } from './rules/job-queue.ts'
export {
  countStart,
  type ExecKey,
  type ExitStatusSet,
  execKeys,
  isCleanMainExit,
  restartPolicies,
  type ServiceLifecycleSettings,
  type StartCount,
  shouldRestart,
} from './rules/service-rules.ts'
export { nextElapse } from './rules/timer-machine.ts'
export { noDependencies, type UnitGraph } from './rules/transaction.ts'
export { findUnitImages, installCommandOf, loginRemedy, providesOwnImages, pullMissingImage } from './unit-images.ts'
export { portsAndHealthCheck } from './unit-ports.ts'

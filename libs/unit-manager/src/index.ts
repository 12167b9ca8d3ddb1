/**
 * Run systemd units through the `UnitManager` interface. `@cluster/systemd` implements it over D-Bus, and
 * `@cluster/supervisor` with plain processes. `createFakeSystemd` is an in-memory fake for tests. All three pass the
 * suite in `@cluster/testing/contracts/unit-manager`.
 *
 * `load` a unit, `reload`, `start`; whenever `changes` names a unit, read its state with `list`. `diagnose` explains
 * why a unit failed or did not start.
 * @packageDocumentation
 */
export { defaultUnitsDirectory } from './defaults.ts'
export { diagnose, diagnoseError } from './diagnose/diagnose.ts'
export type { UnitFailureReason, UnitFailureReasonKind } from './diagnose/unit-reason.ts'
export { SystemdError, type SystemdErrorCode } from './errors.ts'
export type { HealthProbe, HealthProber, ProbingUnitManager } from './health-probe.ts'
export type { HostUnit, HostUnitFile } from './host-unit.ts'
export type { JournalEntry } from './journal-entry.ts'
export { loadableUnit } from './loadable-unit.ts'
export { canReload, unitReloadError } from './reload.ts'
export { type ActiveStateCategory, classifyActiveState, hasEnded, isActiveOrActivating } from './states.ts'
export { type ContainerImage, findUnitImages, providesOwnImages, pullMissingImage } from './unit-images.ts'
export type {
  FencingDeadline,
  JobKind,
  LoadableUnit,
  StoppedRequirement,
  UnitExit,
  UnitJob,
  UnitManager,
  UnitPorts,
  UnitRuntimeState,
} from './unit-manager.ts'

// For packages that implement `UnitManager`.

export { createUnitChangeEmitter, type UnitChangeEmitter } from './change-hub.ts'
export {
  appendedBlockMarker,
  containerStopScript,
  restartPolicyRecordDirectory,
  stripLocalUnitEdits,
  withContainerCleanup,
} from './container-cleanup.ts'
export { explainContainerError } from './diagnose/container-errors.ts'
export {
  dependencyFailedMessage,
  serviceAlreadyActiveMessage,
  triggerNotLoadedMessage,
} from './diagnose/job-problem.ts'
export { isDrainCommand } from './drain.ts'
export { unitNameTakenError } from './errors.ts'
export { describeExecProbe, describeExecTimeout } from './health-probe.ts'
export { isImagePullCommand } from './image-pull.ts'
export { lastLogLines } from './log-tail.ts'
export { requireManageableName, unitTypeOf } from './manageable-name.ts'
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
  type ExecKey,
  type ExitStatusSet,
  execKeys,
  restartPolicies,
  type ServiceLifecycleSettings,
} from './rules/service-rules.ts'
export { noDependencies, type UnitGraph } from './rules/transaction.ts'
export { automaticPortRange, isInAutomaticPortRange, portsAndHealthCheck } from './unit-ports.ts'

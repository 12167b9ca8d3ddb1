/**
 * Run systemd units through the `UnitManager` interface. `@cluster/systemd` implements it over D-Bus, and
 * `@cluster/supervisor` with plain processes. `createFakeSystemd` is an in-memory fake for tests. All three pass the
 * suite in `@cluster/testing/contracts/unit-manager`.
 *
 * `load` a unit, `reload`, `start`; whenever `changes` names a unit, read its state with `list`. `diagnose` explains
 * why a unit failed or did not start.
 * @packageDocumentation
 */
export { diagnose, diagnoseError } from './diagnose/diagnose.ts'
export type { UnitFailureReason } from './diagnose/unit-reason.ts'
export { SystemdError, type SystemdErrorCode } from './errors.ts'
export type { HealthProbe, HealthProber, ProbingUnitManager } from './health-probe.ts'
export type { HostUnit } from './host-unit.ts'
export type { JournalEntry, JournalScan } from './journal-entry.ts'
export { loadableUnit } from './loadable-unit.ts'
export type { TagResolution } from './resolve-tag.ts'
export { type ActiveStateCategory, classifyActiveState, hasEnded, isActiveOrActivating } from './states.ts'
export type { ContainerImage } from './unit-images.ts'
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
export type { OpenUnitSession, TerminalSize, UnitSession, UnitSessionRequest } from './unit-session.ts'
export type { MachineUsage, UnitUsage, UsageCounters } from './usage.ts'

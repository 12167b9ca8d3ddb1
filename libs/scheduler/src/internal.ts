/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { explainYielding } from './explain/explain.ts'
export type { MachineOfPeerState } from './explain/explanation.ts'
export { verdictText } from './explain/explanation-lines.ts'
export { findMachineOfCycles } from './explain/machine-of-cycles.ts'
export type { RemedyAction, RemedySearchLimits } from './explain/remedies.ts'
export { createDecidingLineFinder, type DecidingUnitFileLine, type UnitTextLookup } from './explain/rule-line.ts'
export {
  enumerateLossScenarios,
  type LossScenarioSelector,
  type LossSimulationProgress,
  type MachineLossOutcome,
  machineLossChanges,
} from './explain/what-if.ts'
export {
  type AgentUnitState,
  type CurrentAgentUnit,
  isTargetState,
  type MachineTask,
  type Placement,
  type TargetUnit,
  targetStates,
  type UnitMove,
  type WithData,
} from './model.ts'
export { readPlacementSettings, unitDataPolicy } from './placement-settings.ts'
export { createPlannerYielding } from './planner.ts'
export { type MachineLoad, planRebalanceYielding } from './rebalance/plan-rebalance.ts'
export { differInLabels, hasRequiredLabels, matchesMetadata, missingApiMetadata } from './rules/api-metadata.ts'
export {
  applyRescheduleBrake,
  type BrakeDecision,
  type BrakeReason,
  defaultBrakePolicy,
  type RescheduleBrakeHistory,
  type RescheduleBrakeInput,
  type RescheduleBrakePolicy,
  renderBrakeReason,
} from './rules/brake.ts'
export { findExceededLimits } from './rules/check-limits.ts'
export { findOvercommitted, type Overcommitment } from './rules/check-plan.ts'
export { isReplacing } from './rules/conflict.ts'
export {
  deriveConstraints,
  indexCompanions,
  leavesByStep,
  ownHomeOf,
  replacedMachineId,
  runsWithBudget,
} from './rules/constraints.ts'
export {
  areKeptApart,
  belongsToPeer,
  type DataCopy,
  type DataFacts,
  dataOverlaps,
  findInheritedData,
  indexDataCopies,
} from './rules/data-homes.ts'
export { isNotDrained, withoutDrainedMachines } from './rules/drain.ts'
export { type ReachedLimit, reachedLimitText } from './rules/max-per.ts'
export { architectureKey, hasMetadata, type MissingMetadata, metadataWarnings } from './rules/metadata.ts'
export { matchesMachineId } from './rules/placement-rules.ts'
export { planMachine } from './rules/plan-machine.ts'
export { type Excess, findExcesses, hardNeeds, type Shortage } from './rules/resources.ts'
export { belongsOn, computeTargetUnits, type LocalMachine, type MachineTargetUnits } from './rules/target-units.ts'
export { createTriggerAffinity, withTriggerAffinity } from './rules/trigger-affinity.ts'
export type { MachineVerdict } from './rules/verdict.ts'
export { runSync } from './run-sync.ts'
export type { UnitRegistryFields } from './unit-from.ts'
export { unitFromStoredText } from './unit-from.ts'

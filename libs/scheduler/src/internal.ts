/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { explainYielding } from './explain/explain.ts'
export { verdictText } from './explain/explanation-lines.ts'
export { findMachineOfCycles } from './explain/machine-of-cycles.ts'
export { createDecidingLineFinder } from './explain/rule-line.ts'
export { enumerateLossScenarios } from './explain/what-if.ts'
export { isTargetState, targetStates } from './model.ts'
export { readPlacementSettings } from './placement-settings.ts'
export { createPlannerYielding } from './planner.ts'
export { planRebalanceYielding } from './rebalance/plan-rebalance.ts'
export { differInLabels, hasRequiredLabels, matchesMetadata, missingApiMetadata } from './rules/api-metadata.ts'
export { renderBrakeReason } from './rules/brake.ts'
export { findExceededLimits } from './rules/check-limits.ts'
export { isReplacing } from './rules/conflict.ts'
export {
  deriveConstraints,
  indexCompanions,
  leavesByStep,
  ownHomeOf,
  replacedMachineId,
  runsWithBudget,
} from './rules/constraints.ts'
export { areKeptApart, belongsToPeer, dataOverlaps, findInheritedData, indexDataCopies } from './rules/data-homes.ts'
export { isNotDrained, withoutDrainedMachines } from './rules/drain.ts'
export { reachedLimitText } from './rules/max-per.ts'
export { architectureKey, hasMetadata, metadataWarnings } from './rules/metadata.ts'
export { matchesMachineId } from './rules/placement-rules.ts'
export { type Excess, findExcesses, hardNeeds } from './rules/resources.ts'
export { belongsOn } from './rules/target-units.ts'
export { createTriggerAffinity, withTriggerAffinity } from './rules/trigger-affinity.ts'
export { runSync } from './run-sync.ts'

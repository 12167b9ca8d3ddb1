/**
 * Which machine should run which unit, and what must a machine do about it? Pure functions from a picture of the
 * cluster to a list of tasks. Begin with `planCluster(state)` and `explain(state, 'web@3.service')`; `createPlanner`
 * holds a cluster and plans one change after the other.
 * @packageDocumentation
 */

export type { DryRun, Replan } from './dry-run.ts'
export { SchedulerError, type SchedulerErrorCode } from './errors.ts'
export { explain } from './explain/explain.ts'
export type { ExplainOptions, Explanation, MachineExplanation, PeerState, Situation } from './explain/explanation.ts'
export { findRemedies, type Remedy, type RemedyAction, type RemedyLimits, remedyText } from './explain/remedies.ts'
export {
  explainUnplaced,
  type LossOutcome,
  type LossProgress,
  loseMachines,
  type MachineSets,
  whatIf,
  worstLoss,
} from './explain/what-if.ts'
export type { ClusterChange, ClusterState, ClusterTask, Machine, Placement, TargetState, Unit } from './model.ts'
export { type ClusterPlan, planCluster } from './plan-cluster.ts'
export { createPlanner, type Planner } from './planner.ts'
export { type UnitData, type UnitFromTextOptions, type UnitOptions, unitFromData, unitFromText } from './unit-from.ts'

// For sibling packages that run a cluster or analyse one.

export { applyTasks } from './apply-tasks.ts'
export { verdictText } from './explain/explanation-lines.ts'
export { findMachineOfCycles } from './explain/machine-of-cycles.ts'
export { createRuleLines, type RuleLine, type TextOf } from './explain/rule-line.ts'
export { machineSets, plannerAfter, whatIfLost } from './explain/what-if.ts'
export {
  type AgentState,
  type CurrentUnit,
  isTargetState,
  type MachineTask,
  type TargetUnit,
  targetStates,
} from './model.ts'
export { createPlannerYielding } from './planner.ts'
export { defaultPolicy, fleetPolicy, type Policy } from './policy.ts'
export {
  type BrakeDecision,
  type BrakeHistory,
  type BrakePolicy,
  type BrakeReason,
  type BrakeSituation,
  brake,
  brakeText,
  defaultBrakePolicy,
} from './rules/brake.ts'
export { checkPlacement, checkPlan, type PlanViolation } from './rules/check-plan.ts'
export { drainMachines, isNotDrained, withoutDrained } from './rules/drain.ts'
export { type MissingMetadata, metadataWarnings } from './rules/metadata.ts'
export type { MachineVerdict, Verdict } from './rules/placement-rules.ts'
export { planMachine } from './rules/plan-machine.ts'
export { type MachineTarget, type OwnMachine, targetUnits } from './rules/target-units.ts'
export { createTriggerAffinity, withTriggerAffinity } from './rules/trigger-affinity.ts'

/**
 * Decides which machine runs which unit. Pure functions from a snapshot of the cluster to a list of tasks. Begin with
 * `planCluster(state)` and `explain(state, 'web@3.service')`; `createPlanner` keeps a model of the cluster and plans
 * incrementally after each change. Every function throws a `SchedulerError` with the code `scheduler/invalid-option` for
 * an argument of the wrong type.
 * @packageDocumentation
 */

export { applyTasks } from './apply-tasks.ts'
export type { DryRun, ReplanResult } from './dry-run.ts'
export { SchedulerError, type SchedulerErrorCode } from './errors.ts'
export { explain } from './explain/explain.ts'
export type { ExplainOptions, Explanation, MachineExplanation, PlacementStatus } from './explain/explanation.ts'
export { findRemedies, type Remedy, remedyText } from './explain/remedies.ts'
export type { MachineLossOptions, MachineLossReport } from './explain/what-if.ts'
export { explainUnplaced, findWorstMachineLoss, whatIf } from './explain/what-if.ts'
export type {
  Amounts,
  ChangeInput,
  ClusterChange,
  ClusterInput,
  ClusterState,
  Machine,
  MachineInput,
  TargetState,
  Unit,
} from './model.ts'
export { type ClusterPlan, planCluster } from './plan-cluster.ts'
export { createPlanner, type Planner } from './planner.ts'
export { defaultPolicy, fleetPolicy, fleetRankOnly, type Policy } from './policy.ts'
export {
  planRebalance,
  type RebalanceMove,
  type RebalanceOptions,
  type RebalancePlan,
} from './rebalance/plan-rebalance.ts'
export { checkPlacement, checkPlan, type PlanViolation } from './rules/check-plan.ts'
export { type PlacementFacts, withConstraints } from './rules/constraints.ts'
export { describeTaskReason, type EngineTask, type TaskReason } from './rules/reason.ts'
export type { Candidate, Filter, PlannerOptions, Score } from './rules/rule.ts'
export type { PlacementVerdict } from './rules/verdict.ts'
export { type UnitFromTextOptions, type UnitRequirementsSpec, unitFromData, unitFromText } from './unit-from.ts'

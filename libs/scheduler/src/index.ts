/**
 * Decides which machine runs which unit, and what each agent must do about it. Pure functions from a snapshot of the
 * cluster to a list of tasks. Begin with `planCluster(state)` and `explain(state, 'web@3.service')`; `createPlanner`
 * keeps a model of the cluster and plans incrementally after each change.
 * @packageDocumentation
 */

export { applyTasks } from './apply-tasks.ts'
export type { DryRun, ReplanResult } from './dry-run.ts'
export { SchedulerError, type SchedulerErrorCode } from './errors.ts'
export { explain } from './explain/explain.ts'
export type {
  ExplainOptions,
  Explanation,
  MachineExplanation,
  MachineOfPeerState,
  PlacementStatus,
} from './explain/explanation.ts'
export {
  findRemedies,
  type Remedy,
  type RemedyAction,
  type RemedySearchLimits,
  remedyText,
} from './explain/remedies.ts'
export type { DecidingUnitFileLine, UnitTextLookup } from './explain/rule-line.ts'
export {
  explainUnplaced,
  findWorstMachineLoss,
  type LossScenarioSelector,
  type LossSimulationProgress,
  type MachineLossOutcome,
  machineLossChanges,
  whatIf,
} from './explain/what-if.ts'
export type {
  AgentUnitState,
  Amounts,
  ClusterChange,
  ClusterState,
  CurrentAgentUnit,
  Machine,
  MachineTask,
  Placement,
  TargetState,
  TargetUnit,
  Unit,
  UnitMove,
  WithData,
} from './model.ts'
export { type ClusterPlan, planCluster } from './plan-cluster.ts'
export { createPlanner, type Planner } from './planner.ts'
export { defaultPolicy, fleetPolicy, fleetRankOnly, type Policy } from './policy.ts'
export {
  type MachineLoad,
  planRebalance,
  type RebalanceMove,
  type RebalanceOptions,
  type RebalancePlan,
} from './rebalance/plan-rebalance.ts'
export type { BrakeReason, RescheduleBrakePolicy } from './rules/brake.ts'
export {
  applyRescheduleBrake,
  type BrakeDecision,
  defaultBrakePolicy,
  type RescheduleBrakeHistory,
  type RescheduleBrakeInput,
} from './rules/brake.ts'
export {
  checkPlacement,
  checkPlan,
  findOvercommitted,
  type Overcommitment,
  type PlanViolation,
} from './rules/check-plan.ts'
export { type PlacementFacts, withConstraints } from './rules/constraints.ts'
export type { DataCopy, DataFacts } from './rules/data-homes.ts'
export type { ReachedLimit } from './rules/max-per.ts'
export type { MissingMetadata } from './rules/metadata.ts'
export { planMachine } from './rules/plan-machine.ts'
export { describeTaskReason, type EngineTask, type TaskReason } from './rules/reason.ts'
export type { Shortage } from './rules/resources.ts'
export type { Candidate, Filter, PlannerOptions, Score } from './rules/rule.ts'
export { computeTargetUnits, type LocalMachine, type MachineTargetUnits } from './rules/target-units.ts'
export type { MachineVerdict, PlacementVerdict } from './rules/verdict.ts'
export {
  type UnitFromTextOptions,
  type UnitRegistryFields,
  type UnitRequirementsSpec,
  unitFromData,
  unitFromText,
} from './unit-from.ts'

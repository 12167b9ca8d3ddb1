/**
 * Rolling updates of systemd units, as pure functions: a directory becomes a revision, two revisions give a plan, and
 * the state of a cluster gives the next steps within each group's budget.
 * @packageDocumentation
 */
export type { Application, ApplicationState, RevisionRecord, StoredApplication, UpdateFailure } from './application.ts'
export { unavailableLimit } from './budget.ts'
export type { KnownMachine } from './build/architecture.ts'
export { type BuiltRevision, buildRevision, type RevisionSource } from './build/build-revision.ts'
export { digestChunks, type LargeFile } from './build/large-file.ts'
export type { SourceProblem } from './build/problem.ts'
export {
  createSourceTree,
  type FileContent,
  type FileDigest,
  type FileRefusal,
  type FileStream,
  type SourceEntry,
  type SourceTree,
} from './build/source-tree.ts'
export {
  type ApplyOptions,
  commitProposal,
  type Proposal,
  proposeApply,
  proposeRollback,
  proposeScale,
} from './commit.ts'
export { isBackupUnit } from './data/backup-set.ts'
export { describeRevisionCause, describeStepCause, type RevisionCause, type StepCause } from './facts/cause.ts'
export { describeInstanceFailure, type InstanceFailure } from './facts/failure.ts'
export type { RebootEvent } from './facts/reboot-event.ts'
export { describeRefusal, type Refusal, type RefusalPlace, type RefusalText } from './facts/refusal.ts'
export { type Blocker, describeWait, type StepWait, type Wait } from './facts/wait.ts'
export {
  type InstanceReport,
  type NamedUnit,
  type NameInstance,
  type NameMachine,
  type NameRecord,
  planName,
  servesName,
} from './names.ts'
export {
  type GroupPlan,
  type InstancePlan,
  isInstanceAffected,
  type Plan,
  type PlanCluster,
  planProposal,
  type SourceChange,
} from './plan.ts'
export type { Observation, ObservedMachine, Problem, Run, StoredUnit, UnitText } from './planner/observation.ts'
export { planApplication } from './planner/plan-application.ts'
export { planGroup } from './planner/plan-group.ts'
export type { Decision, Round, Timers, Write } from './planner/round.ts'
export { planReboots, type RebootObservation, type RebootWrite } from './reboot/plan-reboots.ts'
export type { RebootRequest, RebootSlot, RebootSlots } from './reboot/reboot.ts'
export type { ObservedStoreMember } from './reboot/store-health.ts'
export { parseRebootWindow, type RebootWindow } from './reboot/window.ts'
export type { FileEntry, Revision, RevisionGroup } from './revision.ts'
export { groupInstances, revisionInstances } from './revision-instances.ts'
export type { SecretVersions } from './secret-binding.ts'
export type { GroupSteps, Step, StepRequest } from './steps.ts'
export { groupOf } from './steps.ts'

/**
 * Rolling updates of systemd units, as pure functions: a directory becomes a revision, two revisions give a plan, and
 * the state of a cluster gives the next steps within each group's budget.
 * @packageDocumentation
 */
export {
  type Application,
  type ApplicationState,
  applicationStates,
  isUpdating,
  type RevisionRecord,
  type UpdateFailure,
} from './application.ts'
export { fitsBudget, unavailableLimit } from './budget.ts'
export { type BuiltRevision, buildRevision, type RevisionSource } from './build/build-revision.ts'
export { encodeRevision, sha256Hex } from './build/encoding.ts'
export type { SourceProblem } from './build/problem.ts'
export { createSourceTree, type FileContent, type SourceEntry, type SourceTree } from './build/source-tree.ts'
export {
  declaredPorts,
  findNameConflict,
  hasName,
  hostLabel,
  joinName,
  type MemberReport,
  type NamedUnit,
  type NameMachine,
  type NameMember,
  type NameRecord,
  nameOfUnit,
  planName,
  servesName,
  splitName,
} from './names.ts'
export type { Observation, ObservedMachine, Problem, Run, StoredUnit, UnitText } from './planner/observation.ts'
export { activeRecords, planApplication } from './planner/plan-application.ts'
export { planGroup } from './planner/plan-group.ts'
export type { Decision, Round, Timers, Write } from './planner/round.ts'
export {
  type FileEntry,
  type FileSet,
  fileSetDirectory,
  type Revision,
  type RevisionGroup,
  revisionLimits,
} from './revision.ts'
export { bindSecrets, revisionSecrets, type SecretVersions, secretSetOf } from './secret-binding.ts'
export { type GroupSteps, groupOf, rebalanceCause, type Step, type StepRequest } from './steps.ts'

// Coordinated reboots.

export { planReboots, type RebootEvent, type RebootObservation, type RebootWrite } from './reboot/plan-reboots.ts'
export {
  isSlotOf,
  type RebootRequest,
  type RebootSlot,
  type RebootSlots,
  rebootQueue,
  rebootSlotStates,
  rebootSources,
} from './reboot/reboot.ts'
export type { ObservedStoreMember } from './reboot/store-health.ts'
export { currentOrNextWindow, parseRebootWindow, type RebootWindow } from './reboot/window.ts'

// From an operator's command to the next stored state.

export { isResolvedByApply } from './build/lint-units.ts'
export {
  type ApplyOptions,
  commitProposal,
  historyLength,
  missingSecretRefusals,
  newestNumber,
  type Proposal,
  promoteApplication,
  proposeApply,
  proposeRollback,
  proposeScale,
  proposeSecretChange,
  type Refusal,
  type StoredApplication,
  wantedRevision,
} from './commit.ts'
export {
  changedSources,
  foreignUnitRefusals,
  type GroupPlan,
  isMemberAffected,
  type MemberPlan,
  type Plan,
  type PlanCluster,
  planProposal,
  type SourceChange,
  sharedResourceRefusals,
} from './plan.ts'
export {
  groupMembers,
  instanceName,
  replicaCount,
  revisionMembers,
  tiedGroups,
  wantedRecord,
} from './revision-members.ts'

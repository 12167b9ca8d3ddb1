/**
 * Advice about a cluster of units: why a unit runs where it runs, what a change would lead to, how far a drain is, what a
 * submission would send. All of it is computed from lists of the fleet API, gives values that a program can go by, and
 * puts them into words last. Begin with `pictureOf(units, machines)`.
 * @packageDocumentation
 */
export {
  type ClusterPicture,
  isGlobal,
  type ListedMachine,
  type ListedState,
  type ListedUnit,
  pictureOf,
} from './cluster-picture.ts'
export {
  type Consequences,
  consequencesOf,
  consequencesOfLoss,
  type Foreseen,
  type LoadSummary,
  type Unplaced,
} from './consequences.ts'
export { type DrainProgress, drainProgress, unitsOn } from './drain.ts'
export { counted, groupReasons, groupsBy, type MachineReason, type ReasonGroup } from './machine-reasons.ts'
export {
  differsHere,
  type Notice,
  planSubmission,
  type Refusal,
  type Submission,
  type SubmissionInput,
  type SubmissionStep,
  type SubmittingVerb,
  templatesNeeded,
} from './submission.ts'
export { noticeText, type RefusalText, refusalLines, refusalText } from './submission-text.ts'
export { triggersOf } from './triggers.ts'
export {
  besides,
  type FoundDropIn,
  type FoundFile,
  isTemplate,
  placesOf,
  templateOf,
  type UnitArgument,
  type UnitFiles,
} from './unit-argument.ts'
export { type FileLine, fileLineText, sourceOf, textInCluster, type UnitSource } from './unit-source.ts'
export { type NoAnswer, noAnswerLines, planWhatIf, type Question, questionText, type WhatIf } from './what-if.ts'
export { type KnownRemedy, type ToldExplanation, type WhyAnswer, whyIfStarted, whyOf } from './why.ts'

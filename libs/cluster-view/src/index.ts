/**
 * The data layer of a user interface for fleet. Begin with `openSession({ fleet })`: it keeps a replica of the cluster
 * from one event stream, computes the views that you subscribe to, and runs actions. It runs in Node and in a browser.
 * @packageDocumentation
 */
export { type Action, type ActionResult, findDenial, type Identity } from './actions.ts'
export type { ActionStatus } from './activity.ts'
export type { Cluster } from './cluster.ts'
export type { Connection } from './connection.ts'
export { decodeExactText } from './exact-text.ts'
export { formatAge } from './format-age.ts'
export { parseLabelAction } from './label-action.ts'
export type { ListPage, ListWindow } from './list-view.ts'
export type { Prediction } from './prediction.ts'
export { createReplica, type Replica } from './replica.ts'
export { openSession, type Session, type SessionOptions, type ViewUpdate } from './session.ts'
export type { Status, Tone } from './status.ts'
export { formatCount, shortUnitName } from './text.ts'
export type { TextDiff } from './text-diff.ts'
export type { RolloutProgress } from './views/applications.ts'
export type { AttentionRow, Destination } from './views/attention.ts'
export type { Draft } from './views/editor.ts'
export type { EventRow } from './views/event-row.ts'
export type { MachineUnit, MachineValue } from './views/machine.ts'
export type { MachineMap, MapCard, MapGroup, MapMark, MapSquare, MapUnit } from './views/machine-map.ts'
export type { MachineActions, MachineRow } from './views/machines.ts'
export type { Fact, Overview } from './views/overview.ts'
export type { QueryOf, ValueOf, ViewName } from './views.ts'
export { parseQuestions, type Question, questionOfRemedy, renderQuestions } from './what-if-question.ts'

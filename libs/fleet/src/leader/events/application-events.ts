/** Derives events from two values of an application's key, and from two values of a group's steps. Pure. */
import type { Application, ApplicationState, GroupSteps, Step } from '@cluster/rollout'
import { describeInstanceFailure, describeRevisionCause } from '@cluster/rollout'
import { factKey } from '@cluster/rollout/internal'
import type { DerivedEvent } from './run-events.ts'

const stateTexts: Readonly<Record<ApplicationState, string>> = {
  rolling: 'is rolling out',
  paused: 'is paused for its canary',
  'rolling-back': 'is rolling back',
  done: 'is done',
  'rolled-back': 'is rolled back',
  halted: 'is halted',
  destroying: 'is being destroyed',
}

/** The new revisions, the new state with the failure that has caused it, and the end of an application. */
export function deriveApplicationEvents(
  before: Application | undefined,
  after: Application | undefined,
): readonly DerivedEvent[] {
  if (after === undefined) return before === undefined ? [] : [{ kind: 'destroyed', text: 'destroyed' }]
  const added = after.revisions.filter(({ number }) => number > (before?.revisions.at(-1)?.number ?? 0))
  const events = added.map(
    ({ number, user, cause }): DerivedEvent => ({
      kind: 'revision',
      text: `revision ${number} by ${user}: ${describeRevisionCause(cause)}`,
      user,
    }),
  )
  const { state, rollbackFailure } = after
  if (state === (added.length > 0 ? 'rolling' : before?.state)) return events
  if (state === 'destroying') return [...events, { kind: state, text: stateTexts[state] }]
  const last = after.revisions.at(-1)
  const isNewFailure = state === 'halted' || state === 'rolling-back' || before?.state !== 'rolling-back'
  const failure = isNewFailure ? (rollbackFailure ?? last?.failure) : undefined
  const text = `revision ${last?.number ?? 0} ${stateTexts[state]}${failure ? `: ${failure.unit}: ${describeInstanceFailure(failure.reason)}` : ''}`
  return [...events, { kind: state, text, machineId: failure?.machine, lastLine: failure?.log?.at(-1) }]
}

/** The steps that have begun. */
export function findNewSteps(before: GroupSteps | undefined, after: GroupSteps | undefined): readonly Step[] {
  const idOf = ({ kind, unit, machine, cause }: Step): string => `${kind} ${unit} ${machine} ${factKey(cause)}`
  const known = new Set(before?.steps.map(idOf))
  return after?.steps.filter((step) => !known.has(idOf(step))) ?? []
}

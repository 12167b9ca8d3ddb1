/** Derives events from two values of an application's key. Pure. */

import type { Application } from '@cluster/rollout'
import { mainLogLine } from '@cluster/unit-manager'
import type { DerivedEvent } from './observation.ts'

/** The new revisions, the new state with the failure that has caused it, and the end of an application. */
export function deriveApplicationEvents(
  before: Application | undefined,
  after: Application | undefined,
): readonly DerivedEvent[] {
  if (after === undefined) return before === undefined ? [] : [{ fact: { kind: 'destroyed' } }]
  const added = after.revisions.filter(({ number }) => number > (before?.revisions.at(-1)?.number ?? 0))
  const events = added.map(
    ({ number, user, cause }): DerivedEvent => ({ fact: { kind: 'revision', revision: number, user, cause } }),
  )
  const { state, rollbackFailure } = after
  const last = after.revisions.at(-1)
  const hasFailedLater =
    state === 'done' && last?.failure !== undefined && before?.revisions.at(-1)?.failure === undefined
  if (state === (added.length > 0 ? 'rolling' : before?.state) && !hasFailedLater) return events
  if (state === 'destroying') return [...events, { fact: { kind: state } }]
  const isNewFailure = state === 'halted' || state === 'rolling-back' || before?.state !== 'rolling-back'
  const failure = isNewFailure ? (rollbackFailure ?? last?.failure) : undefined
  const fact = {
    kind: hasFailedLater ? ('failed-later' as const) : state,
    revision: last?.number ?? 0,
    failure: failure && { unit: failure.unit, reason: failure.reason },
  }
  return [...events, { fact, machineId: failure?.machine, lastLine: mainLogLine(failure?.log) }]
}

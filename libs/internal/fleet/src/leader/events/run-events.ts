/** Derives events from the states that one machine publishes for one unit. Pure. */

import { isUnitRunning, type UnitFailureReason, unitStatusOf } from '@cluster/fleet-api'
import { hasEnded, mainLogLine } from '@cluster/unit-manager'
import type { UnitState } from '../../registry/codec.ts'
import type { DerivedEvent } from './observation.ts'

/** What the leader remembers of a unit on one machine. It outlasts a state that expires in an outage of the store. */
export type RunMemory = {
  readonly state: UnitState
  readonly wasEverReady: boolean
  /** The invocation and the reason of the last end or failure that has an event. */
  readonly reported: { readonly invocation: string | undefined; readonly text: string | undefined } | undefined
}

/** The events between what the leader remembers and a new state, and what it remembers then. */
export function deriveRunEvents(before: RunMemory | undefined, state: UnitState, isShuttingDown = false) {
  const { activeState, subState, report = {} } = state
  const { invocation, reason, health, restarts = 0, lastFailure, job } = report
  const earlier = before?.state.report ?? {}
  const isNewRun = invocation !== earlier.invocation
  const events: DerivedEvent[] = []
  let { reported, wasEverReady = false } = before ?? {}

  const addedRestarts = restarts - (earlier.restarts ?? 0)
  if (addedRestarts > 0) {
    // The end of a run can be too short for a state of its own.
    const isEndKnown = reason !== undefined || (reported !== undefined && reported.invocation === earlier.invocation)
    if (lastFailure !== undefined && !isEndKnown) events.push({ fact: { kind: 'ended', reason: brief(lastFailure) } })
    events.push({ fact: { kind: 'restarted' }, count: addedRestarts > 1 ? addedRestarts : undefined })
  }

  const isDown = hasEnded(activeState) || subState.startsWith('auto-restart')
  const isUp = isUnitRunning(state)
  const isReported = reported !== undefined && reported.invocation === invocation
  // While a unit starts again, its state still has the reason of the run before.
  const isOwnReason = isDown || (isUp && job !== undefined && !['done', 'running'].includes(job.result))
  // Before a new start, the agent resets a failed unit. systemd then forgets why it has failed, but nothing has happened.
  const isReset = isReported && before?.state.activeState === 'failed' && activeState === 'inactive'
  if (
    reason?.kind === 'paused' ||
    (reason !== undefined && hasEnded(activeState) && (job?.result === 'running' || reason.kind === 'secret-withheld'))
  ) {
    // The agent postpones the start. Every move has the two short waits that are left out.
    const isNews = reason.text !== earlier.reason?.text && !['still-elsewhere', 'comes-along'].includes(reason.kind)
    if (isNews) events.push({ fact: { kind: 'waits', reason: brief(reason) } })
  } else if (reason !== undefined && isOwnReason && !(isReported && reported?.text === reason.text)) {
    const hasRun = isDown && (invocation !== undefined || reason.kind === 'stopped')
    const kind = reason.kind === 'condition' ? 'skipped' : hasRun ? 'ended' : 'failed'
    // A unit that has ended on one machine brings the reason to its next one, where nothing has happened.
    const isInherited = report.hasEnded === true && invocation === undefined && job === undefined
    if (isShuttingDown && reason.kind === 'stopped') events.push({ fact: { kind: 'stopped', isShutdown: true } })
    else if (!isInherited && !(isReset && reason.kind === 'refused'))
      events.push({ fact: { kind, reason: brief(reason) }, lastLine: mainLogLine(reason.log) })
    reported = { invocation, text: reason.text }
  } else if (reason === undefined && isDown && !isReported && job?.result !== 'running') {
    // After a power cut, a unit is inactive until its next start. That says nothing about how its run has ended.
    const wasRunning =
      before !== undefined && before.state.bootId === state.bootId && !hasEnded(before.state.activeState)
    const isStop = report.hasEnded !== true && job?.kind === 'stop'
    if (wasRunning || (isNewRun && invocation !== undefined)) {
      const kind = activeState === 'failed' ? 'failed' : isStop ? 'stopped' : 'succeeded'
      events.push({ fact: { kind: report.wasStopped ? 'stopped' : kind } })
      reported = invocation === undefined ? undefined : { invocation, text: undefined }
    }
  }

  if (unitStatusOf({ state }).isServing) {
    const isNews = before === undefined || isNewRun || !unitStatusOf(before).isServing
    if (isNews) events.push({ fact: { kind: 'ready', isAgain: wasEverReady || undefined } })
    wasEverReady = true
  } else if (isUp && health?.status === 'failing') {
    const isNews = isNewRun || earlier.health?.status !== 'failing' || earlier.health.text !== health.text
    const check = health.text === undefined ? undefined : ({ kind: 'not-ready', text: health.text } as const)
    if (isNews) events.push({ fact: { kind: 'not-ready', reason: check } })
  }
  const memory: RunMemory = { state, wasEverReady, reported }
  return { events, memory }
}

const brief = ({ kind, text }: UnitFailureReason): UnitFailureReason => ({ kind, text })

/** Derives events from the states that one machine publishes for one unit. Pure. */
import { unitStatusOf } from '@cluster/fleet-api/browser'
import { hasEnded } from '@cluster/unit-manager'
import type { UnitState } from '../../registry/codec.ts'
import type { StoredEvent } from '../../registry/event-codec.ts'

/** An event without its time. */
export type DerivedEvent = Omit<StoredEvent, 'atMs'>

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
  const { invocation, reason, health, restarts = 0, restartLoop, job } = report
  const earlier = before?.state.report ?? {}
  const isNewRun = invocation !== earlier.invocation
  const events: DerivedEvent[] = []
  let { reported, wasEverReady = false } = before ?? {}

  const addedRestarts = restarts - (earlier.restarts ?? 0)
  if (addedRestarts > 0) {
    // The end of a run can be too short for a state of its own. Its reason is then only in the text of the loop.
    const isEndKnown = reported !== undefined && reported.invocation === earlier.invocation
    const cause = isEndKnown || reason !== undefined ? undefined : restartLoop?.text.split('; last, ')[1]
    if (cause !== undefined) events.push({ kind: 'ended', text: `ended: ${cause}` })
    events.push({
      kind: 'restarted',
      text: 'restarted by systemd',
      count: addedRestarts > 1 ? addedRestarts : undefined,
    })
  }

  const isDown = hasEnded(activeState) || subState.startsWith('auto-restart')
  const isUp = activeState === 'active' || activeState === 'reloading'
  const isReported = reported !== undefined && reported.invocation === invocation
  // While a unit starts again, its state still has the reason of the run before.
  const isOwnReason = isDown || (isUp && job !== undefined && !['done', 'running'].includes(job.result))
  if (
    reason !== undefined &&
    hasEnded(activeState) &&
    (job?.result === 'running' || reason.kind === 'secret-withheld')
  ) {
    // The agent postpones the start. Every move has the two short waits that are left out.
    const isNews = reason.text !== earlier.reason?.text && !['still-elsewhere', 'comes-along'].includes(reason.kind)
    if (isNews) events.push({ kind: 'waits', text: reason.text })
  } else if (reason !== undefined && isOwnReason && !(isReported && reported?.text === reason.text)) {
    const kind = isDown && invocation !== undefined ? 'ended' : 'failed'
    if (isShuttingDown && reason.kind === 'stopped') events.push({ kind: 'stopped', text: 'stopped by the shutdown' })
    else events.push({ kind, text: `${kind}: ${reason.text}`, lastLine: reason.log?.at(-1) })
    reported = { invocation, text: reason.text }
  } else if (reason === undefined && isDown && !isReported && job?.result !== 'running') {
    const wasRunning = before !== undefined && !hasEnded(before.state.activeState)
    const isStop = report.hasEnded !== true && (job?.kind === 'stop' || state.report === undefined)
    if (wasRunning || (isNewRun && invocation !== undefined)) {
      if (activeState === 'failed') events.push({ kind: 'ended', text: 'ended: failed' })
      else
        events.push(isStop ? { kind: 'stopped', text: 'stopped' } : { kind: 'succeeded', text: 'ended with success' })
      reported = invocation === undefined ? undefined : { invocation, text: undefined }
    }
  }

  if (isUp && unitStatusOf({ state }).isServing) {
    const isNews = before === undefined || isNewRun || !unitStatusOf(before).isServing
    if (isNews) events.push({ kind: 'ready', text: wasEverReady ? 'ready again' : 'ready' })
    wasEverReady = true
  } else if (isUp && health?.status === 'failing') {
    const isNews = isNewRun || earlier.health?.status !== 'failing' || earlier.health.text !== health.text
    if (isNews) events.push({ kind: 'not-ready', text: `not ready: ${health.text ?? 'its health check fails'}` })
  }
  const memory: RunMemory = { state, wasEverReady, reported }
  return { events, memory }
}

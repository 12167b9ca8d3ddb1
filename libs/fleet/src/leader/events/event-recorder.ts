/**
 * The leader's part of the event log: it derives events from each change of its view, explains units that wait, and
 * deletes old logs. It only queues events, so a slow store delays neither this loop nor the engine.
 */
import { createTrigger, groupBy } from '@cluster/prelude/internal'
import type { EngineTask, Planner } from '@cluster/scheduler'
import { createPlannerYielding, verdictText } from '@cluster/scheduler/internal'
import type { Controller, ControllerContext } from '../../controller.ts'
import { eventWritePauseMs } from '../../event-log/event-writer.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { clusterSubject, eventLimits } from '../../registry/event-codec.ts'
import { forEachYielding, runYielding } from '../../yielding.ts'
import { schedulableClusterState } from '../placement/incremental-plan.ts'
import { createEventTracker, type EventTracker, type Observation } from './event-tracker.ts'
import { planRetention } from './retention.ts'

/** A unit without a machine counts as waiting after this time. Usually the engine places it long before. */
const waitGraceMs = 2000
/** A reason costs a verdict for each machine, so only this many units of one pass get theirs. */
const reasonsMax = 200
const idleMs = 3_600_000
const sweepEveryMs = 3_600_000
const sizeCheckEveryMs = 60_000

/** Creates the controller that derives events. The engine reports each task that it has written to `onTask`. */
export function createEventRecorder(context: ControllerContext): Controller & { onTask: (task: EngineTask) => void } {
  const { observed, health, here, policy, eventWriter, events, clock, random } = context
  const trigger = createTrigger(clock)
  /** Present from this machine's first lease until another machine has one. An outage of the store does not end it. */
  let tracker: EventTracker | undefined
  let backlog: Observation[] = []
  let previous: ClusterView | undefined
  let explainFromMs = 0

  observed.onChange((change) => {
    const [before, view, atMs] = [previous, observed.view(), clock.nowMs()]
    previous = view
    if (view === undefined) return
    const leader = view.lease?.machine
    if (tracker === undefined && leader === here.machine) {
      tracker = createEventTracker(eventWriter.record)
      // The view before the lease is the baseline, because this one may already have the engine's first decisions.
      const all = { ...change, resync: true, atMs }
      backlog = [
        { ...all, view: change.resync ? view : (before ?? view) },
        { ...all, view },
      ]
      const text = 'became the leader: events of the last minute may be missing'
      eventWriter.record(clusterSubject, { atMs, kind: 'leader', text, machineId: leader })
    } else if (leader !== undefined && leader !== here.machine) [tracker, backlog] = [undefined, []]
    else if (tracker !== undefined) backlog.push({ ...change, view, atMs })
    if (backlog.length > 0) trigger.notify()
  })

  const isLost = (id: string): boolean =>
    observed.view()?.machines.has(id) === false &&
    (observed.losses.confirmedAtMs(id, health.healthySinceMs()) ?? Infinity) <= clock.monotonicMs()

  const explainWaits = async (current: EventTracker, view: ClusterView): Promise<void> => {
    const startedMs = clock.monotonicMs()
    if (startedMs < explainFromMs) return
    const due = [...current.unplacedUnits()].filter(([, sinceMs]) => Math.abs(clock.nowMs() - sinceMs) >= waitGraceMs)
    if (due.length > 0) {
      const state = schedulableClusterState(view, current.missingMachines())
      const planner = await runYielding(createPlannerYielding(state, policy))
      let reasons = 0
      const why = (unit: string) => (reasons++ < reasonsMax ? whyUnplaced(planner, unit) : 'no machine can run it')
      await runYielding(
        forEachYielding(due, 16, ([unit]) =>
          current.explainWait(view, unit, planner.isUnplaced(unit) ? why(unit) : undefined),
        ),
      )
    }
    // Planning a large cluster takes a while, so it gets at most a twentieth of the time.
    explainFromMs = startedMs + Math.max(1000, 20 * (clock.monotonicMs() - startedMs))
  }

  const round = async (): Promise<number> => {
    const current = tracker
    if (current === undefined) return idleMs
    for (const seen of backlog.splice(0)) await runYielding(current.observe(seen, isLost))
    const view = observed.view()
    if (view === undefined || current !== tracker || backlog.length > 0) return idleMs
    current.tick(view, clock.nowMs(), isLost)
    if (current.unplacedUnits().size > 0) await explainWaits(current, view)
    return current.isPending() ? 1000 : idleMs
  }

  return {
    run: (signal) => runReconcileLoop({ trigger, round, onFailure: events.eventNotWritten, random }, signal),
    onTask({ kind, unit, reason }) {
      eventWriter.giveWay()
      if (kind === 'unschedule')
        tracker?.evicted(unit, reason.replace(/^target Machine\(.*?\) unable to run unit: /, ''))
    },
  }
}

/** The objections of the machines to a unit, the most frequent first. */
function whyUnplaced(planner: Planner, unit: string): string {
  const byText = groupBy(planner.ableToRun(unit), ({ verdict }) => verdictText(verdict))
  const objections = [...byText]
    .sort(([, one], [, other]) => other.length - one.length)
    .slice(0, 3)
    .map(([text, all]) => `${all.length === 1 ? all[0]?.machine : `${all.length} machines`}: ${text}`)
  return objections.length === 0 ? 'no machine takes units' : `no machine can run it (${objections.join('; ')})`
}

/** On the leader, deletes old logs: every hour, and earlier if its own writes approach the size limit. */
export async function runEventRetention(context: ControllerContext, signal: AbortSignal): Promise<void> {
  const { observed, registry, here, eventWriter, events, clock } = context
  let last: { readonly atMs: number; readonly otherBytes: number } | undefined
  const sweep = async (view: ClusterView): Promise<void> => {
    const addedBytes = eventWriter.addedBytes()
    // A sweep that fails is not repeated before the next hour.
    last = { atMs: clock.monotonicMs(), otherBytes: -addedBytes }
    const { expired, keptBytes } = planRetention(await registry.eventLog.readAll(signal), view, clock.nowMs())
    last = { ...last, otherBytes: keptBytes - addedBytes }
    for (const log of expired) {
      await registry.eventLog.remove(log, signal)
      // Deletions and writes share the limit of 50 a second.
      eventWriter.giveWay()
      await clock.sleep(1.25 * eventWritePauseMs, signal)
    }
  }
  while (!signal.aborted) {
    await clock.sleep(sizeCheckEveryMs, signal)
    const view = observed.view()
    if (signal.aborted || view?.lease?.machine !== here.machine) continue
    const isDue =
      last === undefined ||
      clock.monotonicMs() - last.atMs >= sweepEveryMs ||
      last.otherBytes + eventWriter.addedBytes() > eventLimits.totalBytesMax * 0.9
    if (isDue) await sweep(view).catch((error: unknown) => signal.aborted || events.eventNotWritten(error))
  }
}

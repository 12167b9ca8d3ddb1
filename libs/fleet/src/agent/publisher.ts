/**
 * The publisher writes the states of this machine's units to the registry. Each round compares them with the last
 * published ones and writes only the difference.
 */
import { type Clock, createTrigger, type Random } from '@cluster/prelude'
import type { UnitManager } from '@cluster/unit-manager'
import type { FleetEvents } from '../events.ts'
import { forEachLimited } from '../for-each-limited.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import { runReconcileLoop } from '../reconcile-loop.ts'
import type { AgentWrites } from '../registry/agent-writes.ts'
import { type EndedRun, encodeEndedRun } from '../registry/codec.ts'
import type { MachineBoot } from './ended-runs.ts'
import { createLogTails } from './log-tails.ts'
import type { UnitSummary } from './managed-units.ts'
import {
  afterChange,
  isSameState,
  nextChangeAtMs,
  type PublicationTask,
  type Published,
  planPublication,
  refreshAfterMs,
  stopDelayMs,
} from './publication-plan.ts'
import type { RegistrationStatus } from './registration.ts'
import { createReporter } from './reporter.ts'
import type { RuntimeCache } from './runtime-cache.ts'

export type Publisher = {
  readonly run: (signal: AbortSignal) => Promise<void>
  /** Triggers a round now. */
  readonly notify: () => void
  /** Deletes all states and heartbeats that this machine has published. */
  readonly withdraw: (signal: AbortSignal) => Promise<void>
}

export type PublisherOptions = {
  readonly here: MachineBoot
  readonly registrationStatus: () => RegistrationStatus
  readonly registry: AgentWrites
  readonly observed: ObservedCluster
  readonly units: Pick<UnitManager, 'lastLines'>
  readonly runtimeCache: RuntimeCache
  readonly summaries: () => ReadonlyMap<string, UnitSummary>
  readonly events: FleetEvents
  readonly clock: Clock
  readonly random: Random
}

/** The same concurrency as fleet's unit state publisher. */
const writesAtOnce = 5
const retryAfterMs = 1000
/**
 * Much longer than the TTL of the machine key, so that an idle machine rarely writes. This is safe because readers
 * ignore the states of a machine that is not registered.
 */
const stateTtlSeconds = 120

export function createPublisher(options: PublisherOptions): Publisher {
  const { here, registrationStatus, registry, observed, units, runtimeCache, summaries, events, clock, random } =
    options
  const { machine } = here
  const trigger = createTrigger(clock)
  const refreshMs = refreshAfterMs(stateTtlSeconds)
  const report = createReporter(here, createLogTails(units, clock, trigger.notify))
  const published = new Map<string, Published>()
  /** The `ended` values that were written but are not in the view yet. */
  const writtenEnds = new Map<string, string>()

  observed.onChange(({ keys, resync }) => {
    const view = observed.view()
    if (view === undefined) return
    if (resync) {
      // Published keys may have expired meanwhile. Take over the states in the view, so that stale ones from an earlier
      // fleetd process are removed.
      published.clear()
      writtenEnds.clear()
      for (const [unit, states] of view.states) {
        const value = states.get(machine)
        if (value !== undefined) published.set(unit, { state: { value, atMs: Number.NEGATIVE_INFINITY } })
      }
      trigger.notify()
    }
    for (const meaning of keys) {
      if (meaning.kind === 'ended') writtenEnds.delete(meaning.unit)
      if (meaning.kind !== 'unit-state' || meaning.machine !== machine) continue
      if (view.states.get(meaning.unit)?.has(machine) === true) continue
      const last = published.get(meaning.unit)
      if (last === undefined) continue
      const { state: _gone, ...rest } = last
      published.set(meaning.unit, rest)
      trigger.notify()
    }
  })

  const execute = async (task: PublicationTask, signal: AbortSignal): Promise<void> => {
    const { unit } = task
    const last = published.get(unit) ?? {}
    const nowMs = clock.monotonicMs()
    switch (task.kind) {
      case 'put-state': {
        await registry.publishState(unit, task.state, stateTtlSeconds, signal)
        const isChange = last.state !== undefined && !isSameState(last.state.value, task.state)
        published.set(unit, {
          ...last,
          state: { value: task.state, atMs: nowMs },
          ...(isChange ? { busyUntilMs: afterChange(last, nowMs) } : {}),
        })
        return
      }
      case 'refresh-state':
        await registry.refreshState(unit, task.state, stateTtlSeconds, signal)
        published.set(unit, { ...last, state: { value: task.state, atMs: nowMs } })
        return
      case 'remove-state': {
        await registry.removeState(unit, machine, signal)
        const { state: _gone, ...rest } = last
        published.set(unit, rest)
        return
      }
      case 'start-heartbeat':
        // A heartbeat of a unit that is being destroyed would bring its directory back (docs/rules/fleet.md trap 42).
        if (observed.view()?.units.has(unit) !== true) return
        // The heartbeat of a unit that has moved away belongs to its new machine.
        if ((observed.view()?.units.get(unit)?.machine ?? machine) !== machine) return
        await registry.startHeartbeat(unit, machine, stateTtlSeconds, signal)
        published.set(unit, { ...last, heartbeatAtMs: nowMs })
        return
      case 'refresh-heartbeat': {
        const refreshed = await registry.refreshHeartbeat(unit, machine, stateTtlSeconds, signal)
        const { heartbeatAtMs: _gone, stoppedAtMs: _over, ...rest } = last
        published.set(unit, refreshed.ok ? { ...rest, heartbeatAtMs: nowMs } : rest)
        if (!refreshed.ok) trigger.notify()
        return
      }
      case 'note-stop':
        published.set(unit, { ...last, stoppedAtMs: nowMs })
        return
      case 'stop-heartbeat': {
        await registry.stopHeartbeat(unit, machine, signal)
        const { heartbeatAtMs: _gone, stoppedAtMs: _over, ...rest } = last
        published.set(unit, rest)
        return
      }
      default:
        task satisfies never
    }
  }

  const keepEnd = async (unit: string, end: EndedRun | undefined, signal: AbortSignal): Promise<void> => {
    await registry.keepEnd(unit, end, signal)
    writtenEnds.set(unit, textOfEnd(end))
    const last = published.get(unit) ?? {}
    published.set(unit, { ...last, busyUntilMs: afterChange(last, clock.monotonicMs()) })
  }

  const round = async (signal: AbortSignal): Promise<number> => {
    const view = observed.view()
    if (view === undefined || registrationStatus() !== 'registered') return retryAfterMs
    // Read before systemd's state, so that an order is never reported as taken ahead of its job.
    const all = summaries()
    const runtimes = await runtimeCache.list()
    const nowMs = clock.monotonicMs()
    const { states, undecided, launched, ends, changesAtMs } = report(view, runtimes, all, nowMs)
    const plan = planPublication({ states, undecided, launched, published, nowMs, refreshMs })
    let didFail = false
    const attempt = async (unit: string, work: () => Promise<void>): Promise<void> => {
      try {
        await work()
      } catch (error) {
        if (!signal.aborted) events.publishFailed(error, { unit })
        didFail = true
      }
    }
    await forEachLimited([...plan], writesAtOnce, ([unit, tasks]) =>
      attempt(unit, async () => {
        for (const task of tasks) await execute(task, signal)
      }),
    )
    const changedEnds = [...ends].filter(
      ([unit, end]) =>
        textOfEnd(end) !== (writtenEnds.get(unit) ?? textOfEnd(view.units.get(unit)?.ended)) &&
        nextChangeAtMs(published.get(unit) ?? {}) <= nowMs,
    )
    await forEachLimited(changedEnds, writesAtOnce, ([unit, end]) => attempt(unit, () => keepEnd(unit, end, signal)))
    let nextMs = Math.min(refreshMs, changesAtMs - nowMs)
    for (const [unit, last] of published) {
      if (last.state === undefined && last.heartbeatAtMs === undefined) published.delete(unit)
      nextMs = Math.min(nextMs, nextWriteAtMs(last, nowMs, refreshMs) - nowMs)
    }
    return didFail ? retryAfterMs : Math.max(50, nextMs)
  }

  return {
    notify: trigger.notify,
    run: (signal) => runReconcileLoop({ trigger, round, onFailure: events.agentFailed, random }, signal),
    async withdraw(signal) {
      await forEachLimited([...published], writesAtOnce, async ([unit, last]) => {
        if (last.heartbeatAtMs !== undefined) await registry.stopHeartbeat(unit, machine, signal)
        if (last.state !== undefined) await registry.removeState(unit, machine, signal)
      })
      published.clear()
    },
  }
}

const textOfEnd = (end: EndedRun | undefined): string => (end === undefined ? '' : encodeEndedRun(end))

/** When a unit may need its next write without any event: a refresh, a delayed stop, or a rate-limited change. */
function nextWriteAtMs(last: Published, nowMs: number, refreshMs: number): number {
  const refreshAtMs = Math.min(last.state?.atMs ?? nowMs, last.heartbeatAtMs ?? nowMs) + refreshMs
  const stopAtMs = (last.stoppedAtMs ?? Number.POSITIVE_INFINITY) + stopDelayMs
  const changeAtMs = nextChangeAtMs(last)
  return Math.min(refreshAtMs, stopAtMs, changeAtMs > nowMs ? changeAtMs : Number.POSITIVE_INFINITY)
}

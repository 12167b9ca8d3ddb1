/**
 * The engine schedules units: it campaigns for the lease, reads the registry, plans with `@cluster/scheduler`, and
 * writes the result. Every write is a compare-and-set, so an engine that has lost its lease does no harm. Source:
 * docs/rules/fleet.md §5.1.
 */

import type { Revision } from '@cluster/kv'
import { createTrigger } from '@cluster/prelude/internal'
import type { EngineTask } from '@cluster/scheduler'
import type { Controller, ControllerContext } from '../../controller.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { baseEngineVersion, engineVersion } from '../../registry/codec.ts'
import type { EngineWrites } from '../../registry/engine-writes.ts'
import { swapDataRecord } from '../../registry/key-client.ts'
import { keyWakesWatcher } from '../../registry/keys.ts'
import type { DataRecordWrite } from '../../registry/placement-codecs.ts'
import { runYielding } from '../../yielding.ts'
import { createGarbageCollector } from '../collectors/garbage-collector.ts'
import { createLeaderElection } from '../leader-election.ts'
import { createRescheduleBrakeReporter } from './brake-reporter.ts'
import { createRescheduleBrakeTracker } from './brake-tracker.ts'
import { createRegistryChangeBuffer } from './change-buffer.ts'
import { homesBeforeTask, planDataRecords } from './data-records.ts'
import { createIncrementalPlan, type PlacedUnitCounts } from './incremental-plan.ts'

const textGraceMs = 10 * 60_000
const leftoverGraceMs = 60_000
/** How long the engine waits for its last write to appear in the view before it plans again anyway. */
const catchUpMs = 1000

export type Engine = Controller & {
  /** Whether this machine certainly still holds the engine's lease. */
  readonly holdsLease: () => boolean
  /** Whether the last round has found the loss of an unregistered machine confirmed, and the brake does not hold it. */
  readonly isLost: (machine: string) => boolean
}

/**
 * Creates the engine's controller. It keeps the lease when `run` ends, and releases it in `close`.
 * @param onTask called with each task that was written
 */
export function createEngine(context: ControllerContext, onTask: (task: EngineTask) => void): Engine {
  const { config, observed, health, policy, events, clock, random } = context
  const [{ machine }, registry, intervalMs] = [context.here, context.registry.engine, config.engineIntervalMs]
  const trigger = createTrigger(clock)
  observed.onChange(({ keys, resync }) => {
    if (resync || keys.some((key) => keyWakesWatcher(key, 'engine'))) trigger.notify()
  })
  const changeBuffer = createRegistryChangeBuffer(observed)
  const election = createLeaderElection(context)
  const garbageCollector = createGarbageCollector({ textGraceMs, leftoverGraceMs })
  const held = createIncrementalPlan(policy)
  const brakes = createRescheduleBrakeTracker(config.brake)
  let didLead = false
  let wasTooOld = false
  let neededVersion = baseEngineVersion
  let lastWrite: { readonly revision: Revision; readonly atMs: number } | undefined
  let lastVerdict: { readonly atMs: number; readonly withheld: ReadonlySet<string> } | undefined
  let conflictedBefore: ReadonlySet<string> = new Set()

  const wrote = (revision: Revision): void => {
    lastWrite = { revision, atMs: clock.monotonicMs() }
    observed.wrote(revision)
  }
  const brakeReporter = createRescheduleBrakeReporter(context, wrote)

  const round = async (signal: AbortSignal): Promise<number> => {
    const view = observed.view()
    // An unreadable registry is not an empty one: the engine decides nothing until it can be read again.
    if (view === undefined) return intervalMs
    // Record the changes even if this round ends early, because the buffer returns them only once.
    const touched = changeBuffer.take(view)
    brakes.observe(view, touched.machines, clock.monotonicMs())
    held.note(touched)
    if (neededVersion < engineVersion && needsCurrentEngine(view, touched.units)) neededVersion = engineVersion
    if (view.engineVersion > neededVersion) {
      if (!wasTooOld) events.engineVersionTooNew({ found: view.engineVersion, ours: neededVersion })
      wasTooOld = true
      return intervalMs
    }
    wasTooOld = false
    if (view.engineVersion < neededVersion) await registry.raiseEngineVersion(view.engineVersion, neededVersion, signal)

    const didLeadBefore = didLead
    await campaign(view, signal)
    if (!didLead) {
      lastVerdict = undefined
      held.forget()
      brakes.forget()
      brakeReporter.reset()
      return intervalMs
    }
    if (!didLeadBefore) brakes.takeOver(view)
    if (lastWrite !== undefined && view.revision < lastWrite.revision) {
      if (clock.monotonicMs() - lastWrite.atMs < catchUpMs) return catchUpMs
    }

    const startedMs = clock.monotonicMs()
    const placed = held.look(view)
    // Before the plan, because a task may take a unit off the machine that has to be recorded.
    await storeDataRecords(planDataRecords(view, held.unitsWithSettings(), clock.nowMs()), signal)
    const absent = absentMachines(context, view, placed.on, startedMs)
    const verdict = brakes.evaluate({
      view,
      nowMs: startedMs,
      lost: absent.lost,
      placedUnits: placed.count,
      unitsOn: placed.on,
      preview: () => held.preview(new Set(absent.unconfirmed)),
    })
    for (const lost of verdict.letGo) events.machineAway({ machine: lost, units: placed.on.get(lost) ?? 0 })
    brakeReporter.log(verdict)
    const withheld = new Set([...absent.unconfirmed, ...verdict.withheld])
    lastVerdict = { atMs: startedMs, withheld }
    const tasks = await runYielding(held.plan(withheld))
    const conflicted = new Set<string>()
    for (const task of tasks) {
      if (signal.aborted || !election.holds()) break
      const homes = homesBeforeTask(view, task, held.unitByName(task.unit))
      const isHomeStored = homes.length === 0 || (await storeDataRecords(homes, signal))
      const revision = isHomeStored ? await executeTask(registry, task, signal) : undefined
      if (revision === undefined) {
        events.engineTaskConflicted(task)
        const what = `${task.kind} ${task.unit}`
        conflicted.add(what)
        // A conflict that repeats will not go away by replanning (for example, the key is an etcd v2 directory). Skip
        // this task and go on with the others.
        if (conflictedBefore.has(what)) continue
        break
      }
      wrote(revision)
      if (task.kind === 'unschedule') brakes.moved(view, task.machine, clock.monotonicMs())
      events.engineTask(task)
      onTask(task)
      // Renew the leader lease between tasks, because thousands of tasks take longer than its TTL.
      await election.renew(signal)
    }
    conflictedBefore = conflicted
    if (!signal.aborted && election.holds()) await brakeReporter.publish(view, verdict, placed.on, signal)
    await collectGarbage(view, signal)
    events.engineRound({ seconds: (clock.monotonicMs() - startedMs) / 1000, tasks: tasks.length })
    return Math.min(intervalMs, absent.lookAgainInMs)
  }

  /** Returns whether all the records have their new values. */
  const storeDataRecords = async (writes: readonly DataRecordWrite[], signal: AbortSignal): Promise<boolean> => {
    let isComplete = true
    for (const write of writes) {
      if (signal.aborted || !election.holds()) return false
      const outcome = await swapDataRecord(registry.keys, write, signal)
      if (outcome.ok) wrote(outcome.value)
      else if (outcome.error.found?.value !== write.after) isComplete = false
      await election.renew(signal)
    }
    return isComplete
  }

  const campaign = async (view: ClusterView, signal: AbortSignal): Promise<void> => {
    const isLost = (id: string): boolean =>
      !view.machines.has(id) && observed.losses.wasWatched(id, clock.monotonicMs())
    let doesLead = false
    try {
      doesLead = await election.campaign(view, isLost, signal)
      health.succeeded()
    } catch (error) {
      health.failed()
      throw error
    } finally {
      if (doesLead && !didLead) events.leads({ machine })
      if (!doesLead && didLead) events.leadsNoMore({ machine })
      didLead = doesLead
    }
  }

  const collectGarbage = async (view: ClusterView, signal: AbortSignal): Promise<void> => {
    for (const garbage of garbageCollector.due(view, clock.monotonicMs())) {
      if (signal.aborted || !election.holds()) return
      if (garbage.kind === 'text') {
        const removed = await registry.removeText(garbage.hash, garbage.revision, signal)
        if (removed.ok) events.textRemoved({ hash: garbage.hash })
      } else {
        await registry.removeLeftovers(garbage.keys, signal)
        events.leftoversRemoved({ unit: garbage.unit })
      }
    }
  }

  return {
    run: (signal) => runReconcileLoop({ trigger, round, onFailure: events.engineFailed, random }, signal),
    close: election.release,
    holdsLease: election.holds,
    isLost: (id) =>
      lastVerdict?.withheld.has(id) === false &&
      (observed.losses.confirmedAtMs(id, health.healthySinceMs()) ?? Number.POSITIVE_INFINITY) <= lastVerdict.atMs,
  }
}

/**
 * Executes one task as one compare-and-set, and returns its revision. `undefined` means that another writer has changed
 * the unit, so the rest of the plan is based on an outdated view.
 */
async function executeTask(registry: EngineWrites, { kind, unit, machine }: EngineTask, signal: AbortSignal) {
  const outcome = await registry[kind](unit, machine, signal)
  if (outcome.ok) return outcome.value
  // If the key already has the planned value, an earlier write with an unknown outcome has succeeded.
  const { found } = outcome.error
  return kind === 'schedule' && found?.value === machine ? found.revision : undefined
}

/** Whether an engine of version 1 would do harm: it knows no homes, no budgets and no applications. */
const needsCurrentEngine = ({ units, records }: ClusterView, changedUnits: ReadonlySet<string>): boolean =>
  records.neededEngineVersion.size + records.application.size + records.home.size > 0 ||
  [...changedUnits].some((name) => units.get(name)?.settings?.hasKeys)

/** The unregistered machines that still have units, split by whether their loss is confirmed. */
function absentMachines(context: ControllerContext, view: ClusterView, unitsOn: PlacedUnitCounts['on'], nowMs: number) {
  const { policy, observed, health } = context
  const unconfirmed: string[] = []
  const lost: string[] = []
  let lookAgainInMs = Number.POSITIVE_INFINITY
  for (const id of unitsOn.keys()) {
    if (view.machines.has(id)) continue
    const graceMs = policy.lossGrace === 'none' ? nowMs : observed.losses.confirmedAtMs(id, health.healthySinceMs())
    if (graceMs !== undefined && graceMs <= nowMs) lost.push(id)
    else {
      unconfirmed.push(id)
      if (graceMs !== undefined) lookAgainInMs = Math.min(lookAgainInMs, graceMs - nowMs)
    }
  }
  return { unconfirmed, lost, lookAgainInMs }
}

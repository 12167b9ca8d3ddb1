/**
 * Keeps an incremental planner between the engine's rounds, and feeds it the differences between its model and the
 * view. The result always equals a plan from scratch, even after failed writes, missed events or changes by other
 * writers. Pure.
 */

import { assert } from '@cluster/prelude'
import {
  type ClusterChange,
  type ClusterState,
  type EngineTask,
  type Machine,
  type Planner,
  type Policy,
  planCluster,
  type Unit,
} from '@cluster/scheduler'
import {
  createPlannerYielding,
  deriveConstraints,
  isNotDrained,
  withoutDrainedMachines,
} from '@cluster/scheduler/internal'
import {
  type ClusterView,
  isDraining,
  placementsOfMissingUnits,
  toSchedulerMachine,
  toSchedulerState,
} from '../../registry/cluster-view.ts'
import { setOrDelete } from '../../registry/snapshot-map.ts'
import { placementFactsOf } from '../../registry/view-constraints.ts'
import type { ChangedUnitsAndMachines } from '../../registry/view-reader.ts'
import type { YieldingComputation } from '../../yielding.ts'

/** How many units are scheduled, according to the registry. */
export type PlacedUnitCounts = {
  readonly count: number
  /** Number of units on each machine that has any, whether it is alive or not. */
  readonly on: ReadonlyMap<string, number>
}

/** The cluster state that the engine plans: the view without drained machines. */
export const schedulableClusterState = (view: ClusterView, mayBeAlive: Iterable<string> = []): ClusterState =>
  withoutDrainedMachines(toSchedulerState(view, [...mayBeAlive]))

/** Creates the engine's incremental plan. The planner is built at the first `plan`. */
export function createIncrementalPlan(policy: Policy) {
  // The rollout controller turns planned moves into steps.
  const options = { policy, defersPlannedMoves: true }
  let planner: Planner | undefined
  let view: ClusterView | undefined
  /** The machines as the planner knows them. `away`: not registered, but its loss is not confirmed. */
  let told = new Map<string, Machine | 'away'>()
  const dirtyMachines = new Set<string>()
  /** Units to compare with the planner's model, including those of the last tasks. */
  const dirtyUnits = new Set<string>()
  const places = new Map<string, string>()
  const unitsOn = new Map<string, number>()
  const withSettings = new Set<string>()
  const withKeys = new Set<string>()
  let constraints: ReturnType<typeof deriveConstraints> = new Map()

  /** Constraints depend on other units and keys, so they are derived anew, unless no unit can have any. */
  const updateConstraints = (now: ClusterView): void => {
    const { home, steps, refusals, rebootSlots } = now.records
    const before = constraints
    const drains = now.cordons.size + rebootSlots.size + Number([...now.machines.values()].some(isDraining))
    if (drains + withKeys.size + home.size + steps.size + refusals.size + before.size === 0) return
    constraints = deriveConstraints(now.units, placementFactsOf(now))
    for (const name of before.keys()) if (!constraints.has(name)) dirtyUnits.add(name)
    for (const [name, derived] of constraints) if (!isSameJson(before.get(name), derived)) dirtyUnits.add(name)
  }
  const constrainedUnit = (now: ClusterView, name: string): Unit | undefined => {
    const unit = now.units.get(name)
    return unit !== undefined && constraints.has(name) ? { ...unit, constraints: constraints.get(name) } : unit
  }

  const count = (machine: string, by: number): void => {
    const units = (unitsOn.get(machine) ?? 0) + by
    setOrDelete(unitsOn, machine, units === 0 ? undefined : units)
  }
  const notePlace = (unit: string, machine: string | undefined): void => {
    const before = places.get(unit)
    if (before === machine) return
    if (before !== undefined) count(before, -1)
    if (machine !== undefined) count(machine, 1)
    setOrDelete(places, unit, machine)
  }

  const machineChange = (now: ClusterView, id: string, mayBeAlive: ReadonlySet<string>): ClusterChange | undefined => {
    const listed = now.machines.get(id)
    const machine = listed && toSchedulerMachine(listed)
    const before = told.get(id)
    if (machine !== undefined && isNotDrained(machine)) {
      return isSameJson(before, machine) ? undefined : { kind: 'put-machine', machine }
    }
    if (listed === undefined && mayBeAlive.has(id)) {
      return before === 'away' ? undefined : { kind: 'remove-machine', machine: id, mayBeAlive: true }
    }
    return before === undefined ? undefined : { kind: 'remove-machine', machine: id }
  }

  const unitChange = (now: ClusterView, held: Planner, name: string): ClusterChange | undefined => {
    const unit = constrainedUnit(now, name)
    const before = held.unitByName(name)
    if (unit === undefined) return before === undefined ? undefined : { kind: 'remove-unit', unit: name }
    return before !== undefined && isSameUnit(before, unit) ? undefined : { kind: 'put-unit', unit }
  }

  const changesFor = (now: ClusterView, held: Planner, mayBeAlive: ReadonlySet<string>): readonly ClusterChange[] => {
    const away = [...told].flatMap(([id, machine]) => (machine === 'away' ? [id] : []))
    const ids = new Set([...dirtyMachines, ...away, ...mayBeAlive])
    return [
      ...Array.from(ids, (id) => machineChange(now, id, mayBeAlive)),
      ...Array.from(dirtyUnits, (name) => unitChange(now, held, name)),
    ].filter((change) => change !== undefined)
  }

  /** Placements of units that no longer exist affect no other unit, so their removal is planned separately. */
  const orphanTasks = (now: ClusterView): readonly EngineTask[] => {
    const orphanTargets = placementsOfMissingUnits(now)
    return orphanTargets.length === 0 ? [] : planCluster({ machines: [], units: [], orphanTargets }, policy).tasks
  }

  const lookedAt = (): ClusterView => {
    assert(view !== undefined, 'a look comes before a plan')
    return view
  }

  return {
    /** Marks units and machines as changed. The caller must report every change before the next `look`. */
    note({ units, machines }: ChangedUnitsAndMachines): void {
      if (planner === undefined) return
      for (const name of units) dirtyUnits.add(name)
      for (const id of machines) dirtyMachines.add(id)
    },
    /** Takes a new view and counts its placements: only of the changed units, or of all if there is no planner yet. */
    look(now: ClusterView): PlacedUnitCounts {
      if (planner === undefined) {
        places.clear()
        unitsOn.clear()
        withSettings.clear()
        withKeys.clear()
      }
      view = now
      for (const name of planner === undefined ? now.units.keys() : dirtyUnits) {
        const unit = now.units.get(name)
        notePlace(name, unit?.machine)
        if (unit?.settings === undefined) withSettings.delete(name)
        else withSettings.add(name)
        if (unit?.settings?.hasKeys) withKeys.add(name)
        else withKeys.delete(name)
      }
      updateConstraints(now)
      return { count: places.size, on: unitsOn }
    },
    /** The names of the units of the last view that have placement settings. */
    unitsWithSettings: (): ReadonlySet<string> => withSettings,
    /** A unit of the last view, with its constraints. */
    unitByName: (name: string): Unit | undefined => constrainedUnit(lookedAt(), name),
    /** Dry run of `plan`. */
    preview(mayBeAlive: ReadonlySet<string>): readonly EngineTask[] {
      const now = lookedAt()
      const tasks =
        planner === undefined
          ? planCluster(withoutOrphans(schedulableClusterState(now, mayBeAlive)), options).tasks
          : planner.attempt(changesFor(now, planner, mayBeAlive)).tasks
      return [...orphanTasks(now), ...tasks]
    },
    /**
     * Plans the last view, and assumes that the tasks are carried out; any that are not are planned again next time. The
     * first plan yields, and no other method may be called until it is finished.
     * @param mayBeAlive unregistered machines that keep their units
     */
    *plan(mayBeAlive: ReadonlySet<string>): YieldingComputation<readonly EngineTask[]> {
      const now = lookedAt()
      let tasks: readonly EngineTask[]
      if (planner === undefined) {
        const state = withoutOrphans(schedulableClusterState(now, mayBeAlive))
        if (state.units.length >= 1000) yield
        planner = yield* createPlannerYielding(state, options)
        tasks = planner.firstPlan.tasks
        told = new Map(state.machines.map((machine) => [machine.id, machine]))
        for (const id of mayBeAlive) if (!now.machines.has(id)) told.set(id, 'away')
      } else {
        const changes = changesFor(now, planner, mayBeAlive)
        tasks = planner.applyAll(changes).tasks
        for (const change of changes) {
          if (change.kind === 'put-machine') told.set(change.machine.id, change.machine)
          else if (change.kind === 'remove-machine')
            setOrDelete(told, change.machine, change.mayBeAlive ? 'away' : undefined)
        }
      }
      dirtyMachines.clear()
      dirtyUnits.clear()
      for (const { unit } of tasks) dirtyUnits.add(unit)
      return [...orphanTasks(now), ...tasks]
    },
  }
}

const withoutOrphans = ({ orphanTargets: _, ...state }: ClusterState): ClusterState => state

/** The hash covers all requirements except the implicit `MachineOf=` of a socket or timer, so that is compared too. */
const isSameUnit = (one: Unit, other: Unit): boolean =>
  one.hash === other.hash &&
  one.requirements.machineOf.join(' ') === other.requirements.machineOf.join(' ') &&
  one.targetState === other.targetState &&
  one.unknownTargetState === other.unknownTargetState &&
  one.machine === other.machine &&
  isSameJson(one.constraints, other.constraints)

const isSameJson = (one: unknown, other: unknown): boolean =>
  one === other || JSON.stringify(one) === JSON.stringify(other)

/**
 * The cluster as a plan in the making sees it: which units each machine has, and its load. Changed step by step; no
 * decision rebuilds it. Rules: docs/rules/fleet.md §5.2.
 *
 * Made of parts that can be read alone: machines, units, global units, what the registry has, and who needs a look.
 */
import type { ClusterChange } from '../change.ts'
import type { ClusterState, Machine, Unit } from '../model.ts'
import type { Policy } from '../policy.ts'
import { createDirtyUnits, type DirtyUnits } from './dirty-units.ts'
import type { MachineEntry, UnitEntry } from './entries.ts'
import { createGlobalUnits } from './global-units.ts'
import { createMachineTable, type MachineTable } from './machine-table.ts'
import { type PreparedUnits, prepareUnits } from './prepare-units.ts'
import type { Shape } from './shape.ts'
import { createStoredPlacements, type StoredPlacements } from './stored-placements.ts'
import { createUnitTable, type UnitTable } from './unit-table.ts'

export type ClusterModel = {
  readonly policy: Policy
  readonly machines: Pick<MachineTable, 'inOrder' | 'byId' | 'byShortId' | 'leastLoaded' | 'trackLoads'>
  readonly units: Pick<UnitTable, 'byName' | typeof Symbol.iterator>
  readonly stored: StoredPlacements
  readonly dirty: DirtyUnits
  /** Whether the machine has the metadata that the unit requires. */
  readonly hasMetadata: (entry: UnitEntry, machine: MachineEntry) => boolean
  /** Gives a unit another machine in the plan in the making, or none. */
  readonly move: (entry: UnitEntry, machine: string | undefined) => void
  /** Says which machine the registry has for a unit; the one in the plan is another matter. */
  readonly store: (entry: UnitEntry, machine: string | undefined) => void
  /** Something has happened to the cluster. */
  readonly apply: (change: ClusterChange) => void
}

/**
 * The model of a state.
 *
 * @param prepared its units, where they were prepared before
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function createClusterModel(
  state: ClusterState,
  policy: Policy,
  prepared: PreparedUnits = prepareUnits(state.units, policy),
): ClusterModel {
  const machines = createMachineTable(state.machines)
  const dirty = createDirtyUnits()
  const units = createUnitTable(prepared, policy, reshape)
  const globals = createGlobalUnits(prepared.entries, machines, dirty)
  const stored = createStoredPlacements(state, prepared.entries, machines, policy)
  const { review, waiting } = dirty

  function enter(machine: MachineEntry, entry: UnitEntry): void {
    entry.liveMachine = machine
    machine.units.add(entry)
    machines.changeLoad(machine, 1)
    dirty.entered(machine, entry)
  }
  function leave(machine: MachineEntry, entry: UnitEntry): void {
    entry.liveMachine = undefined
    machine.units.remove(entry)
    machines.changeLoad(machine, -1)
    dirty.left(machine, entry)
  }
  function move(entry: UnitEntry, id: string | undefined): void {
    const from = entry.machine
    const before = entry.liveMachine
    if (before !== undefined) leave(before, entry)
    entry.machine = id
    if (entry.role !== 'scheduled') return
    dirty.moved(entry, from)
    const after = id === undefined ? undefined : machines.byId(id)
    if (after !== undefined) enter(after, entry)
    if (!globals.isNear(entry)) return
    if (before !== undefined) globals.fill(before)
    if (after !== undefined && after !== before) globals.fill(after)
  }

  /** Gives a unit another shape, in all that goes by shapes. */
  function reshape(entry: UnitEntry, before: Shape, change: () => void): void {
    const homes =
      entry.role === 'global'
        ? machines.inOrder.filter((machine) => machine.units.has(entry))
        : entry.liveMachine === undefined
          ? []
          : [entry.liveMachine]
    for (const machine of homes) machine.units.remove(entry)
    if (entry.role === 'scheduled' && entry.machine === undefined) waiting.reshape(entry, before, change)
    else change()
    for (const machine of homes) machine.units.add(entry)
  }

  function settleIn(entry: UnitEntry): void {
    const { machine: id, role } = entry
    if (id !== undefined) review.add(entry)
    else if (role === 'scheduled') waiting.add(entry)
    const machine = role === 'scheduled' && id !== undefined ? machines.byId(id) : undefined
    if (machine !== undefined) enter(machine, entry)
    stored.add(entry)
  }

  function takeOut(entry: UnitEntry): void {
    const machine = entry.liveMachine
    if (machine !== undefined) leave(machine, entry)
    else if (entry.role === 'scheduled' && entry.machine === undefined) waiting.remove(entry)
    units.remove(entry)
    dirty.forget(entry)
    stored.remove(entry)
    if (entry.role === 'global') globals.remove(entry)
    else if (machine !== undefined && globals.isNear(entry)) globals.fill(machine)
  }

  /** Last, so that what follows the unit under its name can go on using what they share. */
  function release(entry: UnitEntry): void {
    const { unused, hasGlobsLess } = units.release(entry)
    if (unused !== undefined) machines.forget(unused)
    if (hasGlobsLess) globals.reshaped()
  }

  function putUnit(unit: Unit): void {
    const before = units.byName(unit.name)
    if (units.acquireGlobs(unit)) globals.reshaped()
    if (before !== undefined) takeOut(before)
    const entry = units.add(unit)
    settleIn(entry)
    if (entry.role === 'global') globals.add(entry)
    else if (entry.liveMachine !== undefined && globals.isNear(entry)) globals.fill(entry.liveMachine)
    if (before !== undefined) release(before)
  }

  function removeUnit(name: string): void {
    const before = units.byName(name)
    if (before === undefined) return
    takeOut(before)
    release(before)
  }

  function putMachine(machine: Machine): void {
    const known = machines.byId(machine.id)
    if (known !== undefined) machines.relabel(known, machine)
    const entry = known ?? machines.join(machine)
    dirty.machinesChanged()
    entry.version++
    for (const member of stored.machineCame(machine.id)) {
      if (member.machine === undefined) move(member, machine.id)
      else enter(entry, member)
    }
    globals.fill(entry)
    for (const member of entry.units.members) {
      review.add(member)
      dirty.wakeFollowers(member.followers, entry)
    }
    waiting.wakeByMachine(entry, (requirement) => machines.meets(entry, requirement))
    if (known === undefined) waiting.wakeByMachineId(machine.id)
  }

  function removeMachine(id: string, mayBeAlive: boolean): void {
    const entry = machines.byId(id)
    const members = entry?.units.scheduled ?? []
    if (entry !== undefined) {
      machines.leave(entry)
      dirty.machinesChanged()
      for (const member of members) member.liveMachine = undefined
      waiting.wakeByMachineId(id)
    }
    // They are where the registry says, to be looked at again.
    for (const member of stored.machineWent(id, members, mayBeAlive)) {
      if (member.machine === undefined) move(member, id)
      review.add(member)
    }
  }

  for (const name of [...stored.orphans.keys()]) if (units.byName(name) !== undefined) stored.orphans.delete(name)
  for (const entry of prepared.entries) settleIn(entry)
  for (const machine of machines.inOrder) globals.fill(machine)

  return {
    policy,
    machines,
    units,
    stored,
    dirty,
    hasMetadata: (entry, machine) => machines.meets(machine, entry.shape.metadata),
    move,
    store: stored.set,
    apply(change) {
      switch (change.kind) {
        case 'put-unit': {
          const { unit } = change
          const orphan = stored.orphans.get(unit.name)
          stored.orphans.delete(unit.name)
          return putUnit(orphan === undefined ? unit : { ...unit, machine: unit.machine ?? orphan })
        }
        case 'remove-unit':
          return removeUnit(change.unit)
        case 'put-machine':
          return putMachine(change.machine)
        case 'remove-machine':
          return removeMachine(change.machine, change.mayBeAlive === true)
        default:
          return change satisfies never
      }
    },
  }
}

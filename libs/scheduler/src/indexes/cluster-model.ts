/**
 * The planner's mutable model of the cluster: the units on each machine, and its load. It is updated incrementally and
 * never rebuilt. Rules: docs/rules/fleet.md §5.2.
 *
 * Its parts are separate modules: machines, units, global units, domains, stored placements and dirty units.
 */

import type { ClusterChange, ClusterState, Machine, Unit } from '../model.ts'
import { type CheckedOptions, rankOnlyOf } from '../options.ts'
import type { Policy } from '../policy.ts'
import type { Candidate, Filter } from '../rules/rule.ts'
import type { PlacementVerdict } from '../rules/verdict.ts'
import { createDirtyUnitTracker, type DirtyUnits } from './dirty-units.ts'
import { createDomainCounts, type DomainCounts } from './domain-counts.ts'
import type { MachineEntry, UnitEntry } from './entries.ts'
import { createGlobalUnitIndex } from './global-units.ts'
import type { MachineColumns } from './machine-columns.ts'
import { createMachineTable, type MachineTable } from './machine-table.ts'
import { type BuiltUnitEntries, buildUnitEntries } from './prepare-units.ts'
import type { InternedRequirements } from './shape.ts'
import { createStoredPlacements, type StoredPlacements } from './stored-placements.ts'
import { createUnitTable, type UnitTable } from './unit-table.ts'

/** A `Candidate` with access to the indexes, which let the built-in rules answer without a look at each other unit. */
export type Trial = Candidate & { readonly model: ClusterModel; readonly entry: UnitEntry; readonly host: MachineEntry }

/** A `Filter` that gives its reasons as data. `explain` runs only if `passes` is false. */
export type PlacementFilter = Pick<Filter, 'evicts'> & {
  readonly passes: (trial: Trial) => boolean
  readonly explain: (trial: Trial) => readonly PlacementVerdict[]
  /** It passes every unit that lacks this bit of `traitsOf`. */
  readonly trait?: number
}

/** A `Score` that may use what was computed once for the unit. */
export type PlacementScore = (trial: Trial, preferences?: Preferences) => number

/** What the built-in scores need to know about a unit and its companions. */
export type Preferences = {
  /** Ordered for the unit. */
  readonly columns: MachineColumns
  /** 0 if all companions can follow to the machine, and no port is taken there. */
  readonly obstaclesOn: ((machine: MachineEntry) => number) | undefined
}

/** All rules: the built-in ones, and those of the options. */
export type Rules = {
  readonly options: CheckedOptions
  readonly filters: readonly PlacementFilter[]
  /** A cache: by the traits of a unit, the `filters` that concern it. */
  readonly filtersByTraits: (readonly PlacementFilter[] | undefined)[]
  readonly scores: readonly PlacementScore[]
}

export type ClusterModel = Rules & {
  readonly policy: Policy
  readonly rankOnly: readonly string[]
  readonly machines: Pick<
    MachineTable,
    'inOrder' | 'byId' | 'byShortId' | 'leastLoaded' | 'trackLoads' | 'columns' | 'flagsOf'
  >
  readonly units: Pick<UnitTable, 'byName' | 'moving' | 'groupOf' | typeof Symbol.iterator>
  readonly domains: Pick<DomainCounts, 'countIn' | 'admits' | 'reachedLimits'>
  readonly stored: StoredPlacements
  readonly dirty: DirtyUnits
  /** Whether the machine has the metadata that the unit requires. */
  readonly hasMetadata: (entry: UnitEntry, machine: MachineEntry) => boolean
  /** Moves a unit to another machine, or off its machine, in the plan under construction. `live` saves a lookup. */
  readonly move: (entry: UnitEntry, machine: string | undefined, live?: MachineEntry) => void
  /** Sets the unit's machine as the registry has it. This does not change the plan under construction. */
  readonly store: (entry: UnitEntry, machine: string | undefined) => void
  /** Applies a change of the cluster to the model. With `sequence`, a unit gets its former position in the queue back. */
  readonly apply: (change: ClusterChange, sequence?: number) => void
}

/**
 * Builds the model of a cluster state.
 * @param prepared the state's units, if the caller has already prepared them
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function createClusterModel(
  state: ClusterState,
  { options, filters, filtersByTraits, scores }: Rules,
  prepared: BuiltUnitEntries = buildUnitEntries(state, options),
): ClusterModel {
  const { policy } = options
  const rankOnly = rankOnlyOf(state)
  const machines = createMachineTable(state.machines, rankOnly)
  const dirty = createDirtyUnitTracker(options.filters.length > 0)
  const units = createUnitTable(prepared, policy, reshape)
  const globals = createGlobalUnitIndex(prepared.entries, machines, dirty)
  const domains = createDomainCounts(units, machines, policy, dirty.released)
  const stored = createStoredPlacements(state, prepared.entries, machines, policy)
  const { review, waiting } = dirty

  function enter(machine: MachineEntry, entry: UnitEntry): void {
    entry.liveMachine = machine
    machine.units.add(entry)
    machines.changeLoad(machine, 1, entry)
    dirty.entered(machine, entry)
  }
  function leave(machine: MachineEntry, entry: UnitEntry): void {
    entry.liveMachine = undefined
    machine.units.remove(entry)
    machines.changeLoad(machine, -1, entry)
    dirty.left(machine, entry)
  }
  function move(
    entry: UnitEntry,
    id: string | undefined,
    after = id === undefined ? undefined : machines.byId(id),
  ): void {
    const from = entry.machine
    const before = entry.liveMachine
    if (before !== undefined) leave(before, entry)
    domains.touch(entry, (from ?? entry.storedMachine) !== undefined)
    entry.machine = id
    if (entry.role !== 'scheduled') return
    dirty.moved(entry, from)
    if (after !== undefined) enter(after, entry)
    if (!globals.isNear(entry)) return
    if (before !== undefined) globals.fill(before)
    if (after !== undefined && after !== before) globals.fill(after)
  }

  /** Changes a unit's shape (its interned placement requirements), and updates every index that is keyed by shape. */
  function reshape(entry: UnitEntry, before: InternedRequirements, change: () => void): void {
    const homes = machinesWith(entry, machines)
    for (const machine of homes) machine.units.remove(entry)
    if (entry.role === 'scheduled' && entry.machine === undefined) waiting.reshape(entry, before, change)
    else change()
    for (const machine of homes) machine.units.add(entry)
  }

  function settleIn(entry: UnitEntry): void {
    const { machine: id, role } = entry
    domains.touch(entry, false)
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
    domains.touch(entry, true)
    dirty.forget(entry)
    stored.remove(entry)
    if (entry.role === 'global') globals.remove(entry)
    else if (machine !== undefined && globals.isNear(entry)) globals.fill(machine)
  }

  /** Frees a removed unit's interned globs and requirements. Call it after adding a successor that may share them. */
  function release(entry: UnitEntry): void {
    const { unused, hasGlobsLess } = units.release(entry)
    if (unused !== undefined) machines.forget(unused)
    if (hasGlobsLess) globals.reshaped()
  }

  function putUnit(unit: Unit, sequence: number | undefined): void {
    const before = units.byName(unit.name)
    if (units.acquireGlobs(unit)) globals.reshaped()
    if (before !== undefined) takeOut(before)
    const entry = units.add(unit, sequence ?? before?.sequence)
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
      domains.touch(member, true)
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
      for (const member of members) {
        member.liveMachine = undefined
        domains.touch(member, true)
      }
      waiting.wakeByMachineId(id)
    }
    // Each unit that the registry assigns to the removed machine is modelled as being there, and is checked again.
    for (const member of stored.machineWent(id, members, mayBeAlive)) {
      if (member.machine === undefined) move(member, id)
      review.add(member)
    }
  }

  for (const name of [...stored.orphans.keys()]) if (units.byName(name) !== undefined) stored.orphans.delete(name)
  for (const entry of prepared.inSequence) settleIn(entry)
  for (const machine of machines.inOrder) globals.fill(machine)

  return {
    options,
    filters,
    filtersByTraits,
    scores,
    policy,
    rankOnly,
    machines,
    units,
    domains,
    stored,
    dirty,
    hasMetadata: (entry, machine) => machines.meets(machine, entry.shape.metadata),
    move,
    store: stored.set,
    apply(change, sequence) {
      if (change.kind === 'put-unit') putUnit(stored.withOrphanTarget(change.unit), sequence)
      else if (change.kind === 'remove-unit') removeUnit(change.unit)
      else if (change.kind === 'put-machine') putMachine(change.machine)
      else removeMachine(change.machine, change.mayBeAlive === true)
    },
  }
}

/** The live machines that list the unit: any number for a global unit, otherwise at most one. */
function machinesWith(entry: UnitEntry, { inOrder }: MachineTable): readonly MachineEntry[] {
  if (entry.role === 'global') return inOrder.filter((machine) => machine.units.has(entry))
  return entry.liveMachine === undefined ? [] : [entry.liveMachine]
}

/** Converts the units of a cluster state into the planner's entries, and interns their globs and requirements. */

import { compareUtf8 } from '@cluster/prelude/internal'
import { SchedulerError } from '../errors.ts'
import type { ClusterState, Unit } from '../model.ts'
import { checkUnitData, rankOnlyOf } from '../options.ts'
import type { Policy } from '../policy.ts'
import { portKeysMatching } from '../rules/ports.ts'
import { shouldBeScheduled } from '../rules/target-state.ts'
import { runSync } from '../run-sync.ts'
import type { UnitEntry } from './entries.ts'
import { type GlobIndex, indexGlobs } from './glob-index.ts'
import { createRequirementsInterner, type InternedRequirements, type RequirementsInterner } from './shape.ts'

type EntryOptions = { readonly policy: Policy; readonly filters?: readonly unknown[] }

type StateOfUnits = Pick<ClusterState, 'units' | 'rankOnly'>

export type BuiltUnitEntries = {
  /** In name order. */
  readonly entries: readonly UnitEntry[]
  readonly globs: GlobIndex
  readonly shapes: RequirementsInterner
}

/**
 * Returns the entries in name order, each on the machine that its unit names.
 * @throws SchedulerError scheduler/duplicate-unit
 */
export function buildUnitEntries(state: StateOfUnits, options: EntryOptions): BuiltUnitEntries {
  return runSync(buildUnitEntriesYielding(state, options))
}

/** A cluster with fewer units is planned without a yield. */
export const largeClusterUnits = 1000
/** Number of units that are prepared between two yields. Each name may have to be tested against every glob. */
const unitsPerBatch = 100

/** Like `buildUnitEntries`, but yields after each batch of units. */
export function* buildUnitEntriesYielding(
  state: StateOfUnits,
  { policy, filters = [] }: EntryOptions,
): Generator<undefined, BuiltUnitEntries, undefined> {
  const sorted = sortByName(state.units)
  const sequences = sequencesOf(state.units)
  const isLarge = sorted.length >= largeClusterUnits
  if (isLarge) yield
  const globs = globsOf(sorted)
  const shapes = createRequirementsInterner(filters.length > 0, rankOnlyOf(state))
  const entries: UnitEntry[] = []
  // A separate function, because the loop inside the generator was the slowest part in a profile of `explain`.
  const prepareSome = (some: readonly Unit[]): void => {
    for (const unit of some) {
      checkUnitData(unit)
      const shape = shapes.acquire(unit, globs.idOf, globsMatching(unit, globs))
      entries.push(
        createUnitEntry(unit, entries.length, unit.keepsOrder ? (sequences.get(unit) ?? -1) : -1, shape, policy),
      )
    }
  }
  for (let from = 0; from < sorted.length; from += unitsPerBatch) {
    prepareSome(sorted.slice(from, from + unitsPerBatch))
    if (isLarge) yield
  }
  return { entries, globs, shapes }
}

/** The positions of the units with `keepsOrder`. */
function sequencesOf(units: readonly Unit[]): ReadonlyMap<Unit, number> {
  const sequences = new Map<Unit, number>()
  for (const unit of units) if (unit.keepsOrder) sequences.set(unit, sequences.size)
  return sequences
}

function globsOf(units: readonly Unit[]): GlobIndex {
  const globs = indexGlobs()
  for (const unit of units) {
    for (const glob of unit.requirements.conflicts) globs.acquire(glob)
    for (const glob of unit.requirements.replaces) globs.acquire(glob)
    if (unit.settings !== undefined) for (const key of portKeysMatching(unit)) globs.acquire(key)
  }
  return globs
}

/** IDs of the globs that match the unit's name, and of the keys of its ports. */
export function globsMatching(unit: Unit, globs: GlobIndex): readonly number[] {
  const byName = globs.matching(unit.name)
  const keys = portKeysMatching(unit)
  return keys.length === 0 ? byName : [...byName, ...keys.flatMap((key) => globs.idOf(key) ?? [])]
}

export function createUnitEntry(
  unit: Unit,
  rank: number,
  sequence: number,
  shape: InternedRequirements,
  policy: Policy,
): UnitEntry {
  const { machine, requirements } = unit
  const isGlobal = requirements.global
  const wanted = shouldBeScheduled(unit, policy)
  const counts = wanted || (isGlobal && policy.inactiveGlobals === 'counted')
  return {
    unit,
    rank,
    priority: unit.priority ?? 0,
    sequence,
    isWanted: wanted,
    isGlobal,
    role: !counts ? 'none' : isGlobal ? 'global' : 'scheduled',
    shape,
    machine,
    liveMachine: undefined,
    slot: 0,
    storedMachine: machine,
    followers: undefined,
    group: undefined,
    countedIn: undefined,
  }
}

function sortByName(units: ClusterState['units']): readonly Unit[] {
  // Without surrogates, JavaScript's own string order equals byte order and is several times faster.
  const isPlain = !units.some(({ name }) => /[\ud800-\uffff]/.test(name))
  if (isPlain && isAscending(units)) return units
  const compare = isPlain ? compareUnits : (one: Unit, other: Unit): number => compareUtf8(one.name, other.name)
  const sorted = [...units].sort(compare)
  const twice = sorted.find(({ name }, index) => sorted[index + 1]?.name === name)
  if (twice === undefined) return sorted
  throw new SchedulerError('scheduler/duplicate-unit', `unit ${twice.name} is in the cluster state twice`, {
    hint: 'give every unit once; the registry has one entry per name',
  })
}

function isAscending(units: ClusterState['units']): boolean {
  let last: string | undefined
  for (const { name } of units) {
    if (last !== undefined && last >= name) return false
    last = name
  }
  return true
}

function compareUnits({ name: one }: Unit, { name: other }: Unit): number {
  if (one === other) return 0
  return one < other ? -1 : 1
}

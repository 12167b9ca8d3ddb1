/** Converts the units of a cluster state into the planner's entries, and interns their globs and requirements. */

import { compareUtf8 } from '@cluster/prelude'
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
  /** The same in the order of their `sequence`, in which the queue takes them fastest. */
  readonly inSequence: readonly UnitEntry[]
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
  const { units } = state
  const byName = sortByName(units)
  const isLarge = units.length >= largeClusterUnits
  if (isLarge) yield
  const globs = globsOf(units)
  const shapes = createRequirementsInterner(filters.length > 0, rankOnlyOf(state))
  const entries: UnitEntry[] = []
  const unordered: UnitEntry[] = []
  const ordered = new Array<UnitEntry | undefined>(units.length).fill(undefined)
  // A separate function, because the loop inside the generator was the slowest part in a profile of `explain`.
  const prepareSome = (positions: readonly number[]): void => {
    for (const position of positions) {
      const unit = units[position]
      if (unit === undefined) continue
      checkUnitData(unit)
      const shape = shapes.acquire(unit, globs.idOf, globsMatching(unit, globs))
      const entry = createUnitEntry(unit, entries.length, unit.keepsOrder ? position : -1, shape, policy)
      entries.push(entry)
      if (unit.keepsOrder) ordered[position] = entry
      else unordered.push(entry)
    }
  }
  for (let from = 0; from < byName.length; from += unitsPerBatch) {
    prepareSome(byName.slice(from, from + unitsPerBatch))
    if (isLarge) yield
  }
  const inSequence =
    unordered.length === entries.length ? entries : unordered.concat(ordered.filter((entry) => entry !== undefined))
  return { entries, inSequence, globs, shapes }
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
  }
}

/** The positions of the units, in name order. */
function sortByName(units: ClusterState['units']): readonly number[] {
  const names = units.map(({ name }) => name)
  const positions = names.map((_, position) => position)
  // Without surrogates, JavaScript's own string order equals byte order and is several times faster.
  const isPlain = !names.some((name) => /[\ud800-\uffff]/.test(name))
  if (isPlain && names.every((name, at) => at === 0 || (names[at - 1] ?? '') < name)) return positions
  const compare = isPlain ? compareCodeUnits : compareUtf8
  positions.sort((one, other) => compare(names[one] ?? '', names[other] ?? ''))
  const twice = positions.find((position, at) => at > 0 && names[positions[at - 1] ?? 0] === names[position])
  if (twice === undefined) return positions
  throw new SchedulerError('scheduler/duplicate-unit', `unit ${names[twice]} is in the cluster state twice`, {
    hint: 'give every unit once; the registry has one entry per name',
  })
}

const compareCodeUnits = (one: string, other: string): number => (one < other ? -1 : one === other ? 0 : 1)

/**
 * The placement rules. As in kube-scheduler, a filter rules a machine out and a score ranks the machines that remain.
 * Rules and their order: docs/rules/fleet.md §5.3.
 */

import type { ClusterModel } from '../indexes/cluster-model.ts'
import {
  compareByName,
  conflictBetween,
  findFirstUnitByName,
  type MachineEntry,
  replacesRelation,
  type UnitEntry,
} from '../indexes/entries.ts'
import type { Machine, Unit } from '../model.ts'
import { isAnchored, isAwayFromHome } from './constraints.ts'
import { type MissingMetadata, missingMetadata } from './metadata.ts'
import { findSharedPort, reservedPorts } from './ports.ts'

/** Whether a machine can run a unit: `fits`, or the first rule that objects, with its details. */
export type PlacementVerdict =
  | { readonly kind: 'fits' }
  /** MachineID asks for another machine. */
  | { readonly kind: 'machine-id'; readonly required: string }
  | { readonly kind: 'metadata'; readonly missing: readonly MissingMetadata[] }
  /** MachineOf names a unit that is not on the machine. */
  | { readonly kind: 'peer-missing'; readonly peer: string }
  /** `declaredBy` tells which of the two units has the matching `Conflicts=`. */
  | { readonly kind: 'conflict'; readonly unit: string; readonly declaredBy: 'this-unit' | 'other-unit' }
  /** The unit fits, but `Replaces=` would then evict either `unit` (`replaces`) or this one (`replaced-by`). */
  | { readonly kind: 'replace'; readonly unit: string; readonly direction: 'replaces' | 'replaced-by' }
  /** The unit runs only on `machine`, where `unit` (itself or a companion) has its data. */
  | { readonly kind: 'home'; readonly machine: string; readonly unit: string }
  /** `unit`, which is on the machine, has the same fixed port. */
  | { readonly kind: 'port'; readonly port: string; readonly unit: string }
  /** The machine's fleetd is too old for these [X-Fleet] keys of the unit. */
  | { readonly kind: 'unsupported'; readonly keys: readonly string[] }
  /** The unit moves off this machine, or the machine has refused it. It is used only if no other one fits. */
  | { readonly kind: 'avoided' }
  /** The machine takes no further units. */
  | { readonly kind: 'cordoned' }
  /** The machine is not alive. */
  | { readonly kind: 'machine-gone' }

/** Whether one machine can run a unit, and if not, why. */
export type MachineVerdict = { readonly machine: string; readonly verdict: PlacementVerdict }

type Rule<Result> = (model: ClusterModel, entry: UnitEntry, machine: MachineEntry) => Result

/** A hard constraint. `passes` is on the hot path and must not allocate; `explain` runs only if `passes` is false. */
type Filter = {
  readonly passes: Rule<boolean>
  readonly explain: Rule<PlacementVerdict | undefined>
  /** For a filter that can fail for several units at once. The first verdict is that of `explain`. */
  readonly explainAll?: Rule<readonly PlacementVerdict[]>
}

/** A preference. The machine with the lowest sum of penalties wins, and among those the least loaded one. */
type Score = { readonly penalty: Rule<number>; readonly explain: Rule<PlacementVerdict | undefined> }

const cordonFilter: Filter = {
  // A cordon does not apply to global units, or to units that are already on the machine.
  passes: (_, entry, { machine }) => machine.isCordoned !== true || entry.isGlobal || entry.machine === machine.id,
  explain: () => ({ kind: 'cordoned' }),
}

const homeFilter: Filter = {
  passes: (_, { unit }, { machine }) => !isAwayFromHome(unit, machine.id),
  explain: (_, { unit }) => homeVerdict(unit),
}

/** The verdict on a unit for every machine but its home. */
export const homeVerdict = ({ constraints }: Unit): PlacementVerdict | undefined =>
  constraints?.home && { kind: 'home', ...constraints.home }

/** The keys of the unit that the machine's fleetd does not implement. */
export const unsupportedKeysOf = ({ settings }: Unit, { unsupportedKeys = [] }: Machine): readonly string[] =>
  settings?.agentKeys.filter((key) => unsupportedKeys.includes(key)) ?? []

const agentFilter: Filter = {
  passes: (_, { unit }, { machine }) =>
    unit.settings === undefined ||
    machine.unsupportedKeys === undefined ||
    unsupportedKeysOf(unit, machine).length === 0,
  explain: (_, { unit }, { machine }) => ({ kind: 'unsupported', keys: unsupportedKeysOf(unit, machine) }),
}

const machineIdFilter: Filter = {
  passes: (_, { shape }, { machine }) => shape.machineId === undefined || matchesMachineId(shape.machineId, machine.id),
  explain: (_, { shape }) => ({ kind: 'machine-id', required: shape.machineId ?? '' }),
}

const metadataFilter: Filter = {
  passes: (model, entry, machine) => model.hasMetadata(entry, machine),
  explain: (_, { unit }, { machine }) => ({
    kind: 'metadata',
    missing: missingMetadata(unit.requirements.metadata, machine.metadata),
  }),
}

const machineOfFilter: Filter = {
  passes: (model, entry, machine) => findMissingMachineOfPeer(model, entry, machine) === undefined,
  explain: (model, entry, machine) => ({
    kind: 'peer-missing',
    peer: findMissingMachineOfPeer(model, entry, machine) ?? '',
  }),
  explainAll: (model, { shape }, { units }) =>
    [...new Set(shape.machineOf)].flatMap((peer) => {
      const found = model.units.byName(peer)
      return found !== undefined && units.has(found) ? [] : { kind: 'peer-missing' as const, peer }
    }),
}

const conflictsFilter: Filter = {
  passes: (_, entry, { units }) => !units.hasConflict(entry),
  explain(_, entry, { units }) {
    const other = units.firstConflict(entry)
    return other && conflictVerdict(entry, other)
  },
  explainAll: (_, entry, { units }) =>
    units.members
      .filter((other) => conflictBetween(entry, other) !== undefined)
      .sort(compareByName)
      .map((other) => conflictVerdict(entry, other)),
}

/** Penalises a machine where `Replaces=` would evict another unit (1) or this one (2): docs/rules/fleet.md trap 9. */
const replacesScore: Score = {
  penalty({ policy }, entry, { units }) {
    if (!units.mayReplace(entry) || policy.replacement !== 'replaced-unit-if-it-fits') return 0
    let penalty = 0
    for (const other of units.members) {
      const relation = replacesRelation(entry, other)
      if (relation === 'replaced-by') return 2
      if (relation === 'replaces') penalty = 1
    }
    return penalty
  },
  explain(_, entry, { units }) {
    const other = units.firstReplace(entry)
    const direction = other && replacesRelation(entry, other)
    return other && direction && { kind: 'replace', unit: other.unit.name, direction }
  },
}

const isAvoided = ({ unit }: UnitEntry, { machine: { id } }: MachineEntry): boolean => {
  const move = unit.constraints?.move
  return move !== undefined && id !== move.to && (id === move.from || move.avoid?.includes(id) === true)
}

/** Penalises the machines that a move leaves or avoids (8), and the others that are not its destination (4). */
const moveScore: Score = {
  penalty(_, entry, machine) {
    const move = entry.unit.constraints?.move
    if (move === undefined) return 0
    if (isAvoided(entry, machine)) return 8
    return move.to === undefined || move.to === machine.machine.id ? 0 : 4
  },
  explain: (_, entry, machine) =>
    isAvoided(entry, machine) && entry.liveMachine !== machine ? { kind: 'avoided' } : undefined,
}

/** The filters that a scheduled unit must keep passing, or it is evicted. For conflicts see `evictingConflict`. */
const requirementFilters: readonly Filter[] = [
  homeFilter,
  machineIdFilter,
  metadataFilter,
  agentFilter,
  machineOfFilter,
]
/** The home comes first: no other objection to a machine matters then. */
const filters: readonly Filter[] = [...new Set([homeFilter, cordonFilter, ...requirementFilters, conflictsFilter])]
const scores: readonly Score[] = [replacesScore, moveScore]
/** For units with neither settings nor constraints, the rules of fleet are enough. */
const plainFilters = filters.filter((filter) => filter !== homeFilter && filter !== agentFilter)
const plainScores = scores.filter((score) => score !== moveScore)

/** How badly a machine suits a unit: 0 is ideal, and `Infinity` means that a filter rules it out. */
export function placementPenalty(model: ClusterModel, entry: UnitEntry, machine: MachineEntry): number {
  const isPlain = entry.unit.settings === undefined && entry.unit.constraints === undefined
  for (const filter of isPlain ? plainFilters : filters) {
    if (!filter.passes(model, entry, machine)) return Number.POSITIVE_INFINITY
  }
  let sum = 0
  for (const score of isPlain ? plainScores : scores) sum += score.penalty(model, entry, machine)
  return sum
}

/** The verdict on a unit for every machine, in ID order. Empty if the cluster has no such unit. */
export function verdictsPerMachine(model: ClusterModel, unitName: string): readonly MachineVerdict[] {
  const entry = model.units.byName(unitName)
  if (entry === undefined) return []
  return model.machines.inOrder.map((machine) => ({
    machine: machine.machine.id,
    verdict: firstFailure(filters, model, entry, machine) ?? scoreVerdict(model, entry, machine),
  }))
}

/** All rules that keep a unit off a machine, in the order of the filters. Empty if it fits, or either is unknown. */
export function failedRules(model: ClusterModel, unitName: string, machineId: string): readonly PlacementVerdict[] {
  const [entry, machine] = [model.units.byName(unitName), model.machines.byId(machineId)]
  if (entry === undefined || machine === undefined) return []
  return filters
    .filter(({ passes }) => !passes(model, entry, machine))
    .flatMap(({ explain, explainAll = explain }) => explainAll(model, entry, machine) ?? [])
}

/** The verdict on a unit for the machine that it is already on. */
export const verdictOnCurrentMachine: Rule<PlacementVerdict> = (model, entry, machine) => {
  const unmet = unmetRequirement(model, entry, machine)
  if (unmet !== undefined) return unmet
  const other = evictingConflict(model, entry, machine)
  return other === undefined ? scoreVerdict(model, entry, machine) : conflictVerdict(entry, other)
}

/** The first of the unit's own requirements that the machine does not meet; `undefined` if it meets all. */
export const unmetRequirement: Rule<PlacementVerdict | undefined> = (model, entry, machine) =>
  firstFailure(requirementFilters, model, entry, machine)

function firstFailure(some: readonly Filter[], model: ClusterModel, entry: UnitEntry, machine: MachineEntry) {
  for (const filter of some) if (!filter.passes(model, entry, machine)) return filter.explain(model, entry, machine)
  return undefined
}

const fits: PlacementVerdict = { kind: 'fits' }

function scoreVerdict(model: ClusterModel, entry: UnitEntry, machine: MachineEntry): PlacementVerdict {
  for (const score of scores) {
    const verdict = score.explain(model, entry, machine)
    if (verdict !== undefined) return verdict
  }
  return fits
}

/** The verdict on a unit that conflicts with `other`. */
export function conflictVerdict(entry: UnitEntry, other: UnitEntry): PlacementVerdict {
  const unit = other.unit.name
  const port = findSharedPort(reservedPorts(entry.unit), reservedPorts(other.unit))
  if (port !== undefined) return { kind: 'port', port, unit }
  return { kind: 'conflict', unit, declaredBy: conflictBetween(entry, other) === 'other' ? 'other-unit' : 'this-unit' }
}

/** Orders scheduled units by which of them stays in a conflict: one with a home, then the smaller name. */
export const compareByPrecedence = (one: UnitEntry, other: UnitEntry): number =>
  Number(isAnchored(other.unit)) - Number(isAnchored(one.unit)) || compareByName(one, other)

/**
 * The conflicting unit that evicts this one from its machine, if any. With `scheduled-first` only a scheduled unit with
 * precedence does, so that engine and agent agree on which of the two leaves (docs/rules/fleet.md trap 10).
 */
export function evictingConflict({ policy }: ClusterModel, entry: UnitEntry, { units }: MachineEntry) {
  if (policy.conflicts === 'each-its-own') return units.firstConflict(entry)
  if (!units.hasConflict(entry)) return undefined
  return findFirstUnitByName(
    units.members,
    (other) => !other.isGlobal && compareByPrecedence(other, entry) < 0 && conflictBetween(entry, other) !== undefined,
  )
}

/** The first unit in `MachineOf=` that is not on the machine. */
export const findMissingMachineOfPeer: Rule<string | undefined> = (model, entry, { units }) => {
  for (const name of entry.shape.machineOf) {
    const peer = model.units.byName(name)
    if (peer === undefined || !units.has(peer)) return name
  }
  return undefined
}

/** Whether `MachineID=` is this machine's full ID, or exactly its first 8 characters (docs/rules/fleet.md trap 32). */
export const matchesMachineId = (required: string, id: string): boolean =>
  required === id || required === id.slice(0, 8)

/** Reads the scheduler's `PlacementFacts` from a view: homes, move steps, refusals, preferred machines, drains and spares. Pure. */
import { groupOf } from '@cluster/rollout'
import type { PlacementFacts, Unit } from '@cluster/scheduler'
import { differInLabels, matchesMetadata, unitFromStoredText } from '@cluster/scheduler/internal'
import { isMachineLacking } from '@cluster/unit-file/internal'
import type { Cordon, MachineObject } from './codec.ts'
import {
  type DataCopiesView,
  failureOf,
  findUnusedHomes,
  firstStartOf,
  listDataCopies,
  withCompanions,
} from './data-copies.ts'
import { mergeMetadata } from './machine-metadata.ts'

/** The parts of a `ClusterView` that the facts come from. */
type ClusterView = Omit<DataCopiesView, 'machines'> & {
  readonly unitTexts: ReadonlyMap<string, { readonly text: string }>
  readonly machines: ReadonlyMap<string, MachineObject & { readonly isLeavingForReboot?: true | undefined }>
  readonly dynamicMetadata: ReadonlyMap<string, Readonly<Record<string, string>>>
  readonly cordons: ReadonlyMap<string, Cordon>
}

/** A move of a unit and its companions. */
export type NamedMove = NonNullable<PlacementFacts['moves']>[number]

/** Whether a machine has a unit of that name itself, or lacks something that the unit needs for its first start. */
export function isRefusedBy(view: DataCopiesView, unit: string, machine: string): boolean {
  const state = view.states.get(unit)?.get(machine)
  return (
    state?.report?.reason?.kind === 'name-taken' || (isMachineLacking(failureOf(state)) && isFirstStart(view, unit))
  )
}

/** Of a unit without a home, only its application tells that it has never run. */
function isFirstStart(view: DataCopiesView, unit: string): boolean {
  const { home, owner, application } = view.records
  const homed = withCompanions(view, unit).filter((name) => home.has(name))
  if (homed.length > 0) return homed.every((name) => firstStartOf(view, name) === 'failed')
  const { state, good } = application.get(owner.get(unit) ?? '') ?? {}
  return state === 'rolling' && good === undefined
}

/** The machines that requested moves lead to. A spare that took one could leave no room for the move, and is then not started. */
export const requestedDestinations = ({ records }: Pick<ClusterView, 'records'>): readonly string[] => [
  ...new Set([...records.stepRequest.values()].flatMap(({ to }) => to ?? [])),
]

/** An unknown text counts as different. Without a state nothing is known to have changed, so the unit keeps its budget. */
function requiresNewLabels({ states, unitTexts }: ClusterView, unit: Unit): boolean {
  const requiresNone = matchesMetadata(unit, { metadata: {} })
  const loadedHash = requiresNone ? undefined : states.get(unit.name)?.get(unit.machine ?? '')?.hash
  if (!loadedHash || loadedHash === unit.hash) return false
  const loaded = unitTexts.get(loadedHash)
  return loaded === undefined || differInLabels(unitFromStoredText(unit.name, loaded.text), unit)
}

/** A unit without a live machine avoids all but the preferred ones. A unit that has a machine never leaves it for that. */
function preferences({ records, units, machines }: ClusterView): readonly NamedMove[] {
  const preferred = new Map(
    [...records.application.values()].flatMap((each) => Object.entries(each.preferredMachines ?? {})),
  )
  if (preferred.size === 0) return []
  return [...units.values()].flatMap(({ name: unit, machine = '' }) => {
    const ids = machines.has(machine) ? undefined : preferred.get(groupOf(unit))
    return ids === undefined ? [] : { unit, avoid: [...machines.keys()].filter((id) => !ids.includes(id)) }
  })
}

/** @param more moves that no step names yet */
export function placementFactsOf(view: ClusterView, more: readonly NamedMove[] = []): PlacementFacts {
  const { records, units, cordons, machines } = view
  const groups = [...records.steps.values()]

  const steps = groups
    .flatMap(({ steps }) => steps)
    .flatMap(({ kind, unit, machine: from, to, avoid }) => (kind === 'move' ? { unit, from, to, avoid } : []))
  const arrivals = [...records.backup.values()].flatMap(({ set: { unit }, transfer }) =>
    transfer?.phase === 'switch' && transfer.from !== transfer.to ? { unit, from: transfer.from, to: transfer.to } : [],
  )
  /** A unit avoids the machines that have refused it, and leaves one that does so now, unless an operator has named it. */
  const withRefusals = (move: NamedMove): NamedMove => {
    const { unit, from, to, avoid = [] } = move
    const [refusing, machine = ''] = [records.refusals.get(unit)?.machines, units.get(unit)?.machine]
    if (refusing === undefined || to !== undefined) return move
    const mustLeave = refusing.includes(machine) && isRefusedBy(view, unit, machine)
    return {
      unit,
      from: mustLeave ? machine : from,
      avoid: [...avoid, ...refusing, ...(from === undefined ? [] : [from])],
    }
  }
  // A machine's shutdown waits for no budget, and neither does its loss.
  const isDrainedBySteps = (id: string): boolean => {
    const machine = machines.get(id)
    if (machine === undefined || machine.shutdown === 'draining') return false
    return cordons.get(id)?.drain === true || machine.isLeavingForReboot === true || machine.fault?.isLasting === true
  }
  const spares = groups.flatMap(({ spares = [] }) => spares)
  const avoid = requestedDestinations(view)
  const ofSpares = spares.flatMap((unit) => (avoid.length === 0 || units.get(unit)?.machine ? [] : { unit, avoid }))
  const refused = Array.from(records.refusals.keys(), (unit) => ({ unit }))
  const unusedHomes = findUnusedHomes(view)
  return {
    homes: records.home,
    unusedHomes,
    dataCopies: listDataCopies(records, unusedHomes),
    lastDataMachineOf: (unit) => records.dataLocations.get(unit)?.machines.at(-1),
    moves: [...preferences(view), ...refused, ...ofSpares, ...steps, ...arrivals, ...more].map(withRefusals),
    draining: new Set([...machines.keys()].filter(isDrainedBySteps)),
    spares,
    applicationOf: (unit) => records.owner.get(unit),
    isUp: (id) => machines.has(id),
    metadataOf(id) {
      const machine = machines.get(id) ?? records.machineRecord.get(id)
      return machine && mergeMetadata(machine.metadata, view.dynamicMetadata.get(id))
    },
    requiresNewLabels: (unit) => requiresNewLabels(view, unit),
  }
}

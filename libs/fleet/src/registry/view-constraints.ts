/** Reads the scheduler's `PlacementFacts` from a view: homes, move steps, refusals, drains and spares. Pure. */
import type { PlacementFacts, Unit } from '@cluster/scheduler'
import type { Cordon, MachineObject, UnitState } from './codec.ts'
import type { DecodedValuesByKind } from './keys.ts'

/** The parts of a `ClusterView` that the facts come from. */
type ClusterView = {
  readonly units: ReadonlyMap<string, Unit>
  readonly machines: ReadonlyMap<string, MachineObject>
  readonly cordons: ReadonlyMap<string, Cordon>
  readonly states: ReadonlyMap<string, ReadonlyMap<string, UnitState>>
  readonly records: DecodedValuesByKind
}

/** A move of a unit and its companions. */
export type NamedMove = NonNullable<PlacementFacts['moves']>[number]

/** Whether a machine refuses to load a unit, because it has a unit of that name itself. */
export const isRefusedBy = ({ states }: Pick<ClusterView, 'states'>, unit: string, machine: string): boolean =>
  states.get(unit)?.get(machine)?.report?.reason?.kind === 'name-taken'

/** @param more moves that no step names yet */
export function placementFactsOf(view: ClusterView, more: readonly NamedMove[] = []): PlacementFacts {
  const { records, units, cordons, machines } = view
  const groups = [...records.steps.values()]
  const escapes = Array.from(records.refusals, ([unit, avoid]): NamedMove => {
    const machine = units.get(unit)?.machine ?? ''
    return { unit, from: avoid.includes(machine) && isRefusedBy(view, unit, machine) ? machine : undefined, avoid }
  })
  const steps = groups
    .flatMap(({ steps }) => steps)
    .flatMap(({ kind, unit, machine: from, to, avoid }) => (kind === 'move' ? { unit, from, to, avoid } : []))
  const withRefusals = (move: NamedMove): NamedMove => {
    const refusing = records.refusals.get(move.unit)
    return refusing === undefined ? move : { ...move, avoid: [...(move.avoid ?? []), ...refusing] }
  }
  // A machine's shutdown waits for no budget, and neither does its loss.
  const isDrainedByOperator = (id: string): boolean =>
    cordons.get(id)?.drain === true && machines.has(id) && machines.get(id)?.shutdown !== 'draining'
  return {
    homes: records.home,
    lastDataMachineOf: (unit) => records.dataLocations.get(unit)?.machines.at(-1),
    moves: [...escapes, ...[...steps, ...more].map(withRefusals)],
    draining: new Set([...cordons.keys()].filter(isDrainedByOperator)),
    spares: groups.flatMap(({ spares = [] }) => spares),
  }
}

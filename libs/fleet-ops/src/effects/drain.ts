/** Computes the progress of a drain. The scheduling rule is `withoutDrainedMachines` in @cluster/scheduler. */
import { type ClusterChange, planCluster, type Unit, withConstraints } from '@cluster/scheduler'
import { machineDrainChanges, withoutDrainedMachines } from '@cluster/scheduler/internal'
import { type ClusterSnapshot, toPlacementFacts } from '../cluster/cluster-snapshot.ts'

/** The units that remain on drained machines, by name. */
export type DrainProgress = {
  /** Units that fit elsewhere and are still assigned here, or that were unassigned and have no new machine yet. */
  readonly leaving: readonly string[]
  /** Units that fit on no other machine or are sticky, and therefore stay. */
  readonly staying: readonly string[]
  /** Those of `staying` that stay with their data, or with that of a companion. */
  readonly sticky: readonly string[]
  /** Units that are assigned elsewhere, but that a drained machine has yet to stop. */
  readonly stopping: readonly string[]
}

/** Names of the units that are assigned to any of these machines. */
export const unitsAssignedTo = ({ units }: ClusterSnapshot, machines: ReadonlySet<string>): readonly string[] =>
  [...units.values()].flatMap(({ name, machineId }) =>
    machineId !== undefined && machines.has(machineId) ? [name] : [],
  )

/**
 * Computes the progress of draining these machines.
 *
 * @param before names of the units that were assigned to them when the drain began
 */
export function drainProgress(
  snapshot: ClusterSnapshot,
  machines: ReadonlySet<string>,
  before: Iterable<string>,
): DrainProgress {
  const { units, states } = snapshot
  const here = unitsAssignedTo(snapshot, machines)
  const moving = here.length === 0 ? new Set<string>() : unitsThatMove(snapshot, machines)
  const stopping = states.flatMap(({ name, machineId }) => {
    const place = units.get(name)?.machineId
    // Skip unassigned units: a global unit stays, and any other is counted once it has a new machine.
    return machines.has(machineId) && place !== undefined && !machines.has(place) ? [name] : []
  })
  // The engine unassigns and reassigns a unit in two writes, so a snapshot can fall between them.
  const between = [...before].filter((name) => {
    const unit = units.get(name)
    return unit !== undefined && unit.machineId === undefined && unit.targetState !== 'inactive'
  })
  const homed = new Set(snapshot.state.units.flatMap(({ name, constraints }) => (constraints?.home ? name : [])))
  return {
    sticky: here.filter((unit) => homed.has(unit) && !moving.has(unit)),
    leaving: [...here.filter((unit) => moving.has(unit)), ...between],
    staying: here.filter((unit) => !moving.has(unit)),
    stopping,
  }
}

/** The units that the engine would unschedule if these machines were drained in addition to those that already are. */
function unitsThatMove(snapshot: ClusterSnapshot, machines: ReadonlySet<string>): ReadonlySet<string> {
  const { state } = snapshot
  const drained = state.machines.map((machine) =>
    machines.has(machine.id) ? { ...machine, isDrained: true } : machine,
  )
  const { tasks } = planCluster(
    withoutDrainedMachines({ machines: drained, units: withDrainSteps(snapshot, machines) }),
  )
  return new Set(tasks.flatMap(({ kind, unit }) => (kind === 'unschedule' ? [unit] : [])))
}

/** The units, with a move step for each one on these machines that has a budget. It moves only with all its companions. */
function withDrainSteps({ state, homes }: ClusterSnapshot, draining: ReadonlySet<string>): readonly Unit[] {
  const moves = state.units.flatMap(({ name, machine: from, settings }) =>
    settings?.hasBudget && draining.has(from ?? '') ? { unit: name, from } : [],
  )
  return moves.length === 0
    ? state.units
    : withConstraints(state.units, { ...toPlacementFacts(homes), draining, moves })
}

/** The planner's changes for a drain of these machines, with all its steps. */
export const drainChanges = (snapshot: ClusterSnapshot, machineIds: readonly string[]): readonly ClusterChange[] => [
  ...withDrainSteps(snapshot, new Set(machineIds)).flatMap((unit) =>
    unit.constraints?.isHeld ? { kind: 'put-unit' as const, unit } : [],
  ),
  ...machineDrainChanges(machineIds),
]

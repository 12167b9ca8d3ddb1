/** Computes the progress of a drain. The scheduling rule is `withoutDrainedMachines` in @cluster/scheduler. */
import { planCluster, withoutDrainedMachines } from '@cluster/scheduler'
import type { ClusterSnapshot } from './cluster-snapshot.ts'

/** The units that remain on drained machines, by name. */
export type DrainProgress = {
  /** Units that fit elsewhere and are still assigned here, or that were unassigned and have no new machine yet. */
  readonly leaving: readonly string[]
  /** Units that fit on no other machine, and therefore stay. */
  readonly staying: readonly string[]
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
  return {
    leaving: [...here.filter((unit) => moving.has(unit)), ...between],
    staying: here.filter((unit) => !moving.has(unit)),
    stopping,
  }
}

/** The units that the engine would unschedule if these machines were drained in addition to those that already are. */
function unitsThatMove({ state }: ClusterSnapshot, machines: ReadonlySet<string>): ReadonlySet<string> {
  const drained = state.machines.map((machine) =>
    machines.has(machine.id) ? { ...machine, isDrained: true } : machine,
  )
  const { tasks } = planCluster(withoutDrainedMachines({ ...state, machines: drained }))
  return new Set(tasks.flatMap(({ kind, unit }) => (kind === 'unschedule' ? [unit] : [])))
}

/** Draining machines: how far it is, and what remains on them. The rule is `withoutDrained` of @cluster/scheduler. */
import { planCluster, withoutDrained } from '@cluster/scheduler'
import type { ClusterSnapshot } from './cluster-snapshot.ts'

/** How far a drain is. */
export type DrainProgress = {
  /** Units that are on the machines and fit elsewhere, or that were there and have no new place yet. */
  readonly leaving: readonly string[]
  /** Those that fit nowhere else. */
  readonly staying: readonly string[]
  /** Units that are placed elsewhere and that the machines still have to stop. */
  readonly stopping: readonly string[]
}

/** Names of the units that machines have. */
export const unitsOn = ({ units }: Pick<ClusterSnapshot, 'units'>, machines: ReadonlySet<string>): readonly string[] =>
  [...units.values()].flatMap(({ name, machineId }) =>
    machineId !== undefined && machines.has(machineId) ? [name] : [],
  )

/**
 * How far the drain of machines is.
 *
 * @param before the units that were on them when it began
 */
export function drainProgress(
  snapshot: ClusterSnapshot,
  machines: ReadonlySet<string>,
  before: Iterable<string>,
): DrainProgress {
  const { units, states } = snapshot
  const here = unitsOn(snapshot, machines)
  const moving = here.length === 0 ? new Set<string>() : unitsThatMove(snapshot, machines)
  const stopping = states.flatMap(({ name, machineId }) => {
    const place = units.get(name)?.machineId
    // A unit without a machine is global, and stays; or is about to be placed, and counts where it is then.
    return machines.has(machineId) && place !== undefined && !machines.has(place) ? [name] : []
  })
  // The engine takes a unit off its machine in one write and gives it the next in another.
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

/** What the engine takes off machines once these are drained, beside those that are so already. */
function unitsThatMove({ state }: ClusterSnapshot, machines: ReadonlySet<string>): ReadonlySet<string> {
  const drained = state.machines.map((machine) => ({
    ...machine,
    isDrained: machine.isDrained || machines.has(machine.id),
  }))
  const { tasks } = planCluster(withoutDrained({ ...state, machines: drained }))
  return new Set(tasks.flatMap(({ kind, unit }) => (kind === 'unschedule' ? [unit] : [])))
}

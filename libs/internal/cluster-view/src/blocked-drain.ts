/** Finds the units that keep a drain from finishing. */
import { drainProgress } from '@cluster/fleet-ops/internal'
import type { Cluster } from './cluster.ts'

/** The ID of the draining machine that a unit cannot leave, because no other can run it. A sticky unit has none. */
export function blockedDrainOf(cluster: Cluster, unit: string): string | undefined {
  const id = cluster.units.get(unit)?.machineId ?? ''
  const isDraining = cluster.upMachines().has(id) && cluster.machines.get(id)?.cordon === 'draining'
  return isDraining && cluster.memoize(blockingUnits).has(unit) ? id : undefined
}

function blockingUnits({ machines, snapshot }: Cluster): ReadonlySet<string> {
  const draining = [...machines.values()].flatMap(({ id, cordon }) => (cordon === 'draining' ? id : []))
  const { staying, sticky } = drainProgress(snapshot(), new Set(draining), [])
  return new Set(staying.filter((unit) => !sticky.includes(unit)))
}

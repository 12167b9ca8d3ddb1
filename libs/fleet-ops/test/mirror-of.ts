import type { FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import { toFleetSnapshot } from '../src/cluster/cluster-snapshot.ts'
import type { MachineDetails } from '../src/cluster/machine-label.ts'
import { type SchedulingFacts, toClusterMirror } from '../src/mirror/cluster-mirror.ts'

/** A mirror without a cluster behind it. */
export function mirrorOf(
  units: readonly FleetUnit[],
  machines: readonly (Pick<MachineDetails, 'id' | 'metadata'> & Partial<MachineDetails>)[],
  facts: Partial<SchedulingFacts> = {},
  states: readonly FleetUnitState[] = [],
) {
  const known = machines.map((machine) => ({ primaryIp: '', ...machine }))
  return toClusterMirror(toFleetSnapshot(units, known, states), facts)
}

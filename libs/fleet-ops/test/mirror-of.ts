import type { FleetUnit, FleetUnitState } from '@cluster/fleet-api/browser'
import type { ListedMachine } from '../src/cluster/cluster-snapshot.ts'
import type { MachineDetails } from '../src/cluster/machine-label.ts'
import { toFleetSnapshot } from '../src/cluster/read-snapshot.ts'
import { type SchedulingFacts, toClusterMirror } from '../src/mirror/cluster-mirror.ts'

/** A mirror without a cluster behind it. */
export function mirrorOf(
  units: readonly FleetUnit[],
  machines: readonly (ListedMachine & Partial<MachineDetails>)[],
  facts: Partial<SchedulingFacts> = {},
  states: readonly FleetUnitState[] = [],
) {
  const known = machines.map((machine) => ({ primaryIp: '', ...machine }))
  return toClusterMirror(toFleetSnapshot(units, known, states, undefined, facts.steps), facts)
}

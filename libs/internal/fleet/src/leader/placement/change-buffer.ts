/** Collects the names of units and machines that have changed between two rounds of the engine. */
import type { ObservedCluster } from '../../observed-cluster.ts'
import type { ChangedUnitsAndMachines } from '../../registry/view-reader.ts'

/** Collects until the signal fires. The returned function gives the names, and empties the buffer. */
export function createRegistryChangeBuffer(observed: Pick<ObservedCluster, 'onChange'>, signal?: AbortSignal) {
  let touched = { units: new Set<string>(), machines: new Set<string>() }
  observed.onChange(({ units, machines }) => {
    for (const unit of units) touched.units.add(unit)
    for (const machine of machines) touched.machines.add(machine)
  }, signal)
  return (): ChangedUnitsAndMachines => {
    const taken = touched
    touched = { units: new Set(), machines: new Set() }
    return taken
  }
}

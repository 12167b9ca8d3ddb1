/** Collects the names of units and machines that have changed between two rounds of the engine. */
import type { ObservedCluster } from '../../observed-cluster.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { ChangedUnitsAndMachines } from '../../registry/view-reader.ts'

export function createRegistryChangeBuffer(observed: Pick<ObservedCluster, 'onChange'>) {
  /** `undefined` until the first `take`; nothing is collected before. */
  let touched: { readonly units: Set<string>; readonly machines: Set<string> } | undefined
  observed.onChange(({ units, machines }) => {
    for (const unit of units) touched?.units.add(unit)
    for (const machine of machines) touched?.machines.add(machine)
  })
  return {
    /** Returns the names and empties the buffer. The first call returns all names in the view. */
    take(view: ClusterView): ChangedUnitsAndMachines {
      const told = touched ?? { units: new Set(view.units.keys()), machines: new Set(view.machines.keys()) }
      touched = { units: new Set(), machines: new Set() }
      return told
    },
  }
}

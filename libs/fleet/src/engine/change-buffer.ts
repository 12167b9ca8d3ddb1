/** What has changed in the registry since the engine last looked? */
import type { ObservedCluster } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ChangedNames } from '../registry/view-reader.ts'

export type ChangeBuffer = {
  /** The first time, all that the view shows. What was told is not told again. */
  readonly take: (view: ClusterView) => ChangedNames
}

export function createChangeBuffer(observed: Pick<ObservedCluster, 'onChange'>): ChangeBuffer {
  /** Not kept before anybody asked. */
  let touched: { readonly units: Set<string>; readonly machines: Set<string> } | undefined
  observed.onChange(({ units, machines }) => {
    for (const unit of units) touched?.units.add(unit)
    for (const machine of machines) touched?.machines.add(machine)
  })
  return {
    take(view) {
      const told = touched ?? { units: new Set(view.units.keys()), machines: new Set(view.machines.keys()) }
      touched = { units: new Set(), machines: new Set() }
      return told
    },
  }
}

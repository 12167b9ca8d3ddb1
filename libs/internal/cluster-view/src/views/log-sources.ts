/** The names that a reader can choose for a log or for usage, and the machines that have the units of one. */
import { compareNames, resolveMirroredName } from '@cluster/fleet-ops/internal'
import { groupOf } from '@cluster/rollout'
import type { Cluster } from '../cluster.ts'
import { shortUnitName } from '../text.ts'
import { backgroundView, computedView } from '../view.ts'

const namesMax = 60

export const logSourcesView = backgroundView(
  computedView((cluster, { name }: { readonly name: string | undefined }) => ({
    applications: firstNames(cluster.details.applications.map((application) => `${application.name}/`)),
    /** Templates, and units without one. */
    units: cluster.memoize(listGroups),
    machines: (name === undefined ? [] : [...findUnitMachines(cluster, name).machineIds])
      .map((id) => ({ id, label: cluster.label(id) }))
      .sort((one, other) => compareNames(one.label, other.label)),
  })),
)

const firstNames = (names: Iterable<string>): readonly string[] =>
  [...new Set(names)].sort(compareNames).slice(0, namesMax)

const listGroups = ({ units }: Cluster) => firstNames(Array.from(units.keys(), (unit) => shortUnitName(groupOf(unit))))

/** The units that a name stands for, and the machines that have them now. */
export function findUnitMachines(cluster: Cluster, name: string) {
  const { units } = resolveMirroredName(cluster.snapshot(), name, false)
  const machineIds = units.flatMap(
    (unit) => unit.machineId ?? cluster.states.get(unit.name)?.map(({ machineId }) => machineId) ?? [],
  )
  return { names: new Set(units.map((unit) => unit.name)), machineIds: new Set(machineIds) }
}

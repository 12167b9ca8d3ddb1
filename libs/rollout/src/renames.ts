/** Keeps a Quadlet container with its data when its file is renamed. Homes are stored by the name of a unit. */
import { readFleetSettings } from '@cluster/unit-file'
import { findLocalData, findPublishedPorts, readRequirements } from '@cluster/unit-file/internal'
import type { NamedOptions } from './planner/group-order.ts'

/** The unit that holds the home of a Quadlet directory with data, under a name that no file can change. It runs nothing. */
export const homeUnitOf = (application: string): string => `${application}-data-home.service`

/** A unit that is removed, and that must stop before another one starts. `data` is a volume or path that both write. */
export type Predecessor = { readonly unit: string; readonly data?: string }

/** Returns a function that finds the predecessors of a new container or pod among the units that leave. */
export function createPredecessorFinder(
  leaving: readonly NamedOptions[],
): (unit: NamedOptions) => readonly Predecessor[] {
  const old = leaving.filter(isSingleQuadlet)
  const byData = new Map(old.flatMap((unit) => dataOf(unit).map((data) => [data, { unit: unit.name, data }])))
  const byPort = new Map(
    old.flatMap(({ name, options }) => findPublishedPorts(name, options).map((port) => [port, { unit: name }])),
  )
  return (unit) => {
    if (old.length === 0 || !isSingleQuadlet(unit)) return []
    const { name, options } = unit
    // A unit that follows no other finds its port on another machine, while the old one serves.
    const ports = readRequirements(name, options).machineOf.length > 0 ? findPublishedPorts(name, options) : []
    return [
      ...dataOf(unit).flatMap((data) => byData.get(data) ?? []),
      ...ports.flatMap((port) => byPort.get(port) ?? []),
    ]
  }
}

const isSingleQuadlet = ({ name, options }: NamedOptions): boolean =>
  !name.includes('@') &&
  options.some(({ section }) => /^X-(?:Container|Pod|Kube)$/.test(section)) &&
  !readRequirements(name, options).global

/** Leaves out the places that depend on the unit's name, and files of the machine such as /etc/localtime. */
function dataOf({ name, options }: NamedOptions): readonly string[] {
  if (readFleetSettings(name, options).sticky !== true) return []
  return findLocalData(options).flatMap(({ option, source = option.value }) =>
    /%[nNpP]|^\/etc\//.test(source) ? [] : source,
  )
}

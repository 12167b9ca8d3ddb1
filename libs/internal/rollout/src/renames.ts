/** Finds the units that must stop before a renamed one starts. See docs/decisions/042-homes-belong-to-data.md. */
import { dataOverlaps } from '@cluster/scheduler/internal'
import { describeUnit, parseFleetName, readFleetSettings, readRequirements } from '@cluster/unit-file/internal'
import type { NamedOptions } from './planner/group-order.ts'

const homeUnitSuffix = '-data-home.service'

/**
 * The unit that leads a Quadlet directory with data, under a name that no file can change. It runs nothing. It also keeps
 * the home of data that no unit names, such as the volumes of a Kubernetes YAML.
 */
export const homeUnitOf = (application: string): string => `${application}${homeUnitSuffix}`

/** Whether a name is one that `homeUnitOf` gives. */
export const isHomeUnit = (unit: string): boolean => unit.endsWith(homeUnitSuffix)

/**
 * Returns a function that names the predecessors of a unit among the units that leave: those with its data or its
 * container name, and a container with its port. `running` is the text with which the unit runs already.
 */
export function createPredecessorFinder(
  leaving: readonly NamedOptions[],
): (unit: NamedOptions, running?: NamedOptions) => readonly string[] {
  const old = leaving.map((unit) => ({
    name: unit.name,
    data: stickyDataOf(unit),
    ports: portsOf(unit),
    containers: describeUnit(unit).containerNames,
  }))
  const holders = old.filter(({ data, ports, containers }) => data.length + ports.length + containers.length > 0)
  return (unit, running) => {
    if (holders.length === 0) return []
    const { name, options } = unit
    const { global, machineOf } = readRequirements(name, options)
    const had = running === undefined ? [] : dataKeysOf({ name, options: running.options })
    const keys = global ? [] : dataKeysOf(unit).filter((key) => !had.includes(key))
    // A unit that follows no other finds its port on another machine, while the old one serves.
    const own = running === undefined && machineOf.length > 0 ? portsOf(unit) : []
    const kept = running === undefined ? [] : describeUnit(running).containerNames
    const named = describeUnit(unit).containerNames.filter((container) => !kept.includes(container))
    return holders
      .filter(
        ({ name: holder, data, ports, containers }) =>
          (mayReplace(name, holder) && containers.some((container) => named.includes(container))) ||
          data.some((each) => keys.some((key) => dataOverlaps(key, each))) ||
          ports.some((port) => own.includes(port)),
      )
      .map((holder) => holder.name)
  }
}

/** The keys of a unit's data. Within one application, equal instances with the same unnamed data are taken to share it. */
export function dataKeysOf(unit: NamedOptions): readonly string[] {
  const { keys, unnamed } = describeUnit(unit).data
  return [...keys, ...unnamed.map(({ name }) => `${name} ${parseFleetName(unit.name)?.instance ?? ''}`)]
}

function portsOf(unit: NamedOptions): readonly string[] {
  const { quadletType = '', publishedPorts } = describeUnit(unit)
  const isSingle = !unit.name.includes('@') && !readRequirements(unit.name, unit.options).global
  return isSingle && ['Container', 'Pod', 'Kube'].includes(quadletType) ? publishedPorts : []
}

/** Each instance of a renamed template replaces only its namesake. A unit that is no instance stands for any. */
function mayReplace(unit: string, other: string): boolean {
  const [own, theirs] = [unit, other].map((name) => parseFleetName(name)?.instance)
  return !own || !theirs || own === theirs
}

const stickyDataOf = ({ name, options }: NamedOptions): readonly string[] =>
  readFleetSettings(name, options).sticky === true ? dataKeysOf({ name, options }) : []

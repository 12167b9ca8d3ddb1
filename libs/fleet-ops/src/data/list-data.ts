/** Every volume and directory in which units keep data, with its machine and its backup. Pure. */
import type { FleetBackup } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout'
import { dataKey, dataName, describeUnit } from '@cluster/unit-file/internal'
import { isTemplate } from '../files/unit-argument.ts'
import type { ClusterMirror } from '../mirror/cluster-mirror.ts'
import { compareNames } from '../text.ts'

/** One volume or directory on one machine. */
export type DataEntry = {
  /** `volume:NAME`, `state:NAME` or `path:PATH`; `unnamed:WORD` if only the machine knows where the data is. */
  readonly name: string
  /** The home of its units, or else their machine; absent if they have neither. */
  readonly machine: string | undefined
  readonly units: readonly string[]
  readonly application: string | undefined
  /** The backup set of its units; absent without `Backup=`. */
  readonly backup: FleetBackup | undefined
  /** The backup leaves it out, and so does a move. */
  readonly isExcluded: boolean
}

/** The data of all units, by name. A global unit has an entry for each machine that reports it. */
export function listData({ units, states, state, homes, applications }: ClusterMirror): readonly DataEntry[] {
  const owners = new Map(applications.flatMap(({ name, groups }) => groups.map((group) => [group.name, name] as const)))
  const backups = new Map(homes.backups?.flatMap((backup) => backup.units.map((unit) => [unit, backup] as const)))
  const entries = new Map<string, DataEntry & { readonly units: string[] }>()
  for (const { name: unit, machine: placed, constraints, requirements } of state.units) {
    if (isTemplate(unit)) continue
    const { places, unnamed } = describeUnit({ name: unit, options: units.get(unit)?.options ?? [] }).data
    const all = [
      ...places.map((place) => ({ name: dataName(place), id: dataKey(place) })),
      // Two units with the same variable may mean different data.
      ...unnamed.map(({ name }) => ({ name, id: `${name} ${unit}` })),
    ]
    if (all.length === 0) continue
    const backup = backups.get(unit)
    const machines = requirements.global
      ? states.flatMap(({ name, machineId }) => (name === unit ? machineId : []))
      : [constraints?.home?.machine ?? placed]
    for (const { name, id } of all) {
      const common = { name, application: owners.get(groupOf(unit)), backup }
      const isExcluded = backup?.excluded.includes(name) === true
      for (const machine of machines) {
        const key = `${id} ${machine ?? unit} ${backup?.job}`
        getOrCreate(entries, key, () => ({ ...common, machine, isExcluded, units: [] })).units.push(unit)
      }
    }
  }
  return [...entries.values()].sort((one, other) => compareNames(one.name, other.name))
}

/** Indexes of the registry by group and by application. They are updated for changed units only. Pure. */

import { getOrCreate, SetMultimap } from '@cluster/prelude'
import { groupOf, unitsThatRestart } from '@cluster/rollout'
import { isReplacing } from '@cluster/scheduler/internal'
import type { ClusterView, RegistryUnit } from '../../registry/cluster-view.ts'
import { unitsNeededByJob } from '../../registry/ready-instances.ts'
import { setOrDelete } from '../../registry/snapshot-map.ts'

export type GroupIndex = ReturnType<typeof createGroupIndex>

const needsSteps = ({ options, settings }: RegistryUnit): boolean =>
  settings?.isOneshot === true ||
  options.some(({ section, name }) => section === 'X-Fleet' && (name === 'MaxUnavailable' || name === 'Recover'))

/** Creates empty indexes. */
export function createGroupIndex() {
  const units = new SetMultimap<string, string>()
  const stepped = new SetMultimap<string, string>()
  const owned = new SetMultimap<string, string>()
  const dependents = new SetMultimap<string, string>()
  const jobs = new SetMultimap<string, string>()
  /** The units that each job depends on. */
  const needs = new Map<string, readonly string[]>()
  const replacers = new Map<string, RegistryUnit>()
  const machineTexts = new Map<string, Map<string, string>>()
  const links = new Map<string, { readonly owner: string | undefined; readonly required: readonly string[] }>()

  return {
    /** Brings one unit up to date, and returns the applications that have gained or lost it. */
    updateUnit({ records, ...view }: ClusterView, name: string): readonly string[] {
      const [unit, owner, group] = [view.units.get(name), records.owner.get(name), groupOf(name)]
      const isRequested = records.stepRequest.has(name)
      units[unit !== undefined || owner !== undefined || isRequested ? 'add' : 'delete'](group, name)
      stepped[isRequested || (unit !== undefined && needsSteps(unit)) ? 'add' : 'delete'](group, name)
      setOrDelete(replacers, name, unit?.requirements.replaces.length ? unit : undefined)
      const needed = unitsNeededByJob(unit)
      for (const other of needs.get(name) ?? []) jobs.delete(other, name)
      for (const other of needed) jobs.add(other, name)
      setOrDelete(needs, name, needed.length === 0 ? undefined : needed)
      const before = links.get(name)
      const required = unit === undefined ? [] : unitsThatRestart(name, unit.options)
      for (const other of before?.required ?? []) dependents.delete(other, name)
      for (const other of required) dependents.add(other, name)
      setOrDelete(links, name, owner === undefined && required.length === 0 ? undefined : { owner, required })
      if (before?.owner === owner) return []
      if (before?.owner !== undefined) owned.delete(before.owner, name)
      if (owner !== undefined) owned.add(owner, name)
      return [before?.owner, owner].filter((application) => application !== undefined)
    },
    /** Brings one `text-MACHINE` key up to date. `path` is `UNIT/MACHINE`. */
    updateMachineText({ records }: ClusterView, path: string): void {
      const [unit = '', machine = ''] = path.split('/')
      const texts = getOrCreate(machineTexts, unit, () => new Map())
      setOrDelete(texts, machine, records.machineText.get(path))
      if (texts.size === 0) machineTexts.delete(unit)
    },
    unitsOf: (group: string): ReadonlySet<string> => units.get(group),
    groupsOf: (application: string): ReadonlySet<string> => new Set(Array.from(owned.get(application), groupOf)),
    dependentsOf: (unit: string): ReadonlySet<string> => dependents.get(unit),
    jobsNeeding: (unit: string): ReadonlySet<string> => jobs.get(unit),
    /** The names of the units whose `Replaces=` matches this one. */
    replacersOf: (unit: RegistryUnit): readonly string[] =>
      [...replacers.values()].flatMap((other) => (isReplacing(other, unit) ? other.name : [])),
    machineTextsOf: (unit: string): ReadonlyMap<string, string> => machineTexts.get(unit) ?? noTexts,
    /** Whether a unit of the group is a oneshot, or has a budget, `Recover=` or a request. Other groups are never planned. */
    mayNeedSteps: (group: string): boolean => stepped.get(group).size > 0,
  }
}

const noTexts: ReadonlyMap<string, string> = new Map()

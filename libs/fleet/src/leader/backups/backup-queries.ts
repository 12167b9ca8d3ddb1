/** The questions about backup sets that the leader and the API both ask. Pure. */
import { type BackupSet, readBackupSet } from '@cluster/rollout/internal'
import type { Unit } from '@cluster/scheduler'
import { ownHomeOf } from '@cluster/scheduler/internal'
import { dataKey, dataName, findDataPlaces } from '@cluster/unit-file/internal'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { placementFactsOf } from '../../registry/view-constraints.ts'
import { companionsOf } from '../placement/placement-queries.ts'

/** The set that a backup's service saves, from the texts of its companions. */
export function backupSetOf(view: ClusterView, job: string, application: string): BackupSet | undefined {
  if (!view.units.has(job) || job.includes('@.')) return undefined
  const members = [job, ...companionsOf(view, job)]
    .flatMap((name) => view.units.get(name) ?? [])
    .map(({ name, options, targetState }) => ({ name, options, isLaunched: targetState === 'launched' }))
  return readBackupSet(application, job, members)
}

/** The machine that has the data of a set; `undefined` if none of its units has run. */
export function homeOfSet(view: ClusterView, { writers }: BackupSet): string | undefined {
  const facts = placementFactsOf(view)
  const homeOf = (unit: Unit | undefined) => unit && ownHomeOf(unit, facts)
  return writers.map((name) => homeOf(view.units.get(name))).find((home) => home !== undefined)
}

/** Says which other unit keeps its own data in a place of the set on this machine. A restore would replace that data. */
export function findDataRival(view: ClusterView, set: BackupSet, machine: string): string | undefined {
  const overlaps = (one: string, other: string) =>
    `${one}/`.startsWith(`${other}/`) || `${other}/`.startsWith(`${one}/`)
  for (const { name, options, settings, machine: placed } of view.units.values()) {
    if (!settings?.keepsData || set.units.includes(name)) continue
    if (placed !== machine && view.records.home.get(name) !== machine) continue
    const keys = findDataPlaces(name, options).map(dataKey)
    const shared = set.places.find(({ place }) => keys.some((key) => overlaps(key, dataKey(place))))
    if (shared !== undefined) return `${name} uses ${dataName(shared.place)} on that machine`
  }
  return undefined
}

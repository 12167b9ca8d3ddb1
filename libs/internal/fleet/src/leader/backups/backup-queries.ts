/** The questions about backup sets that the leader and the API both ask. Pure. */
import { type BackupSet, readBackupSet, type Transfer } from '@cluster/rollout'
import type { Unit } from '@cluster/scheduler'
import { ownHomeOf } from '@cluster/scheduler/internal'
import { dataName, readFleetSettings, type UnitOption } from '@cluster/unit-file/internal'
import { findSharedPlace } from '../../registry/backup-records.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { splitCompanions } from '../../registry/data-copies.ts'
import { placementFactsOf } from '../../registry/view-constraints.ts'

/** The set that a backup's service saves, from the texts of its companions in the same application. */
export function backupSetOf(view: ClusterView, job: string, application: string): BackupSet | undefined {
  if (!view.units.has(job) || job.includes('@.')) return undefined
  const members = splitCompanions(view, job, application)
    .own.flatMap((name) => view.units.get(name) ?? [])
    .map(({ name, options, targetState }) => ({ name, options, isLaunched: targetState === 'launched' }))
  return readBackupSet(application, job, members)
}

/** The secret that the text of a backup's service names. */
export function secretOf(options: readonly UnitOption[]): Transfer['secret'] | undefined {
  const { secretSet: sha256, secrets, secretOnly: only } = readFleetSettings('', options)
  const version = secrets[0]?.version
  return sha256 === undefined || version === undefined ? undefined : { sha256, version, only }
}

/** The machine that has the data of a set; `undefined` if none of its units has run. */
export function homeOfSet(view: ClusterView, { writers }: BackupSet): string | undefined {
  const facts = placementFactsOf(view)
  const homeOf = (unit: Unit | undefined) => unit && ownHomeOf(unit, facts)
  return writers.map((name) => homeOf(view.units.get(name))).find((home) => home !== undefined)
}

/**
 * A unit of another application that has a data directory of the set, and no other copy of it than that on the set's
 * machine.
 */
export function findForeignWriter(view: ClusterView, set: BackupSet) {
  for (const holder of splitCompanions(view, set.unit, set.application).foreign) {
    const [unit, owner = ''] = [view.units.get(holder), view.records.owner.get(holder)]
    const place = unit && findSharedPlace(unit, set)
    if (place !== undefined) return { holder, owner, data: dataName(place) }
  }
  return undefined
}

/**
 * Says which other unit has a data directory of the set. On the new machine the transfer would replace that unit's
 * data. On the old one, a move would leave it running on a copy.
 */
export function findTransferRival(
  view: ClusterView,
  set: BackupSet,
  { kind, from, to }: Pick<Transfer, 'kind' | 'from' | 'to'>,
): string | undefined {
  for (const unit of view.units.values()) {
    const place = set.units.includes(unit.name) ? undefined : findSharedPlace(unit, set)
    if (place === undefined) continue
    const machines = [unit.machine, view.records.home.get(unit.name)]
    if (machines.includes(to)) return `${unit.name} uses ${dataName(place)} on that machine`
    if (kind === 'move' && unit.targetState === 'launched' && machines.includes(from))
      return `${unit.name} uses ${dataName(place)} too, and would stay behind`
  }
  return undefined
}

/**
 * Finds out, before the first start of a new set, whether the repository has data of it. Files on this machine prove
 * nothing: they may be the copy that a move has left behind, long before the newest snapshot.
 */
import { DataFailureError, failureOf } from './failure.ts'
import { findPlaces, hasFiles } from './places.ts'
import type { DataContext } from './ports.ts'
import { listSnapshots } from './save.ts'
import { isComplete } from './snapshots.ts'

/** Throws `has-snapshots`, or the failure of the repository. One that does not exist has no snapshots. */
export async function surveyRepository(context: DataContext): Promise<void> {
  const found = await findPlaces(context, {})
  const places = found.filter((place) => place.kind === 'no-volume' || place.kind === 'local')
  const snapshots = await listSnapshots(context).catch((error: unknown) =>
    failureOf(error).kind === 'no-repository' ? [] : Promise.reject(error),
  )
  const newest = snapshots.find(isComplete)
  if (newest === undefined) return
  const paths = places.map(({ snapshotPath }) => snapshotPath)
  const sizes = await context.repository.measure(context, newest.id, paths)
  const saved = places.filter(({ snapshotPath }) => sizes.get(snapshotPath)?.files)
  if (saved.length === 0) return
  const hasCopy = saved.some((place) => place.kind === 'local' && hasFiles(place))
  const local = hasCopy ? 'has a copy that may be older or newer' : 'has none of its files'
  const names = saved.map(({ name }) => name).join(', ')
  const text = `the repository has a backup of ${names} from ${newest.time.slice(0, 16)}, and ${context.hostName} ${local}`
  throw new DataFailureError({ kind: 'has-snapshots', text })
}

/** Finds out, before the first start of a new set, whether the repository has data that this machine lacks. */
import { DataFailureError, failureOf } from './failure.ts'
import { findPlaces, hasFiles } from './places.ts'
import type { DataContext } from './ports.ts'
import { listSnapshots } from './save.ts'
import { isComplete } from './snapshots.ts'

/** Throws `has-snapshots`, or the failure of the repository. One that does not exist has no snapshots. */
export async function surveyRepository(context: DataContext): Promise<void> {
  const found = await findPlaces(context, {})
  const empty = found.filter((place) => place.kind === 'no-volume' || (place.kind === 'local' && !hasFiles(place)))
  if (empty.length === 0) return
  const snapshots = await listSnapshots(context).catch((error: unknown) =>
    failureOf(error).kind === 'no-repository' ? [] : Promise.reject(error),
  )
  const newest = snapshots.find(isComplete)
  if (newest === undefined) return
  const sizes = await context.repository.measure(
    context,
    newest.id,
    empty.map(({ snapshotPath }) => snapshotPath),
  )
  const lacking = empty.filter(({ snapshotPath }) => sizes.get(snapshotPath)?.files).map(({ name }) => name)
  if (lacking.length === 0) return
  const text = `the repository has a backup of ${lacking.join(', ')} from ${newest.time.slice(0, 16)}, and ${context.hostName} has none of its files`
  throw new DataFailureError({ kind: 'has-snapshots', text })
}

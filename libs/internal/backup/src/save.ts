/** The passes of a backup or a move: which data directories they cover, and how each becomes a snapshot. */
import { basename, dirname, join } from 'node:path'
import { isPathWithin } from '@cluster/prelude'
import type { Snapshot } from '@cluster/rollout'
import { dataName } from '@cluster/unit-file/internal'
import { runOrThrow } from './adapters/command.ts'
import { DataFailureError, resticCommand } from './failure.ts'
import { refuseLinksOut } from './links.ts'
import { findMountRecords, otherFilePatterns } from './mount-records.ts'
import { readOwnerTags } from './owners.ts'
import { excludeHint, findPlaces, hasFiles, type KnownVolumes, type LocalPlace } from './places.ts'
import type { DataContext, PauseLimit } from './ports.ts'
import { inspect, openDirectory, openPlace, withOpened } from './safe-path.ts'
import {
  absentPathOf,
  literalPattern,
  type PassKind,
  type StoredSnapshot,
  snapshotRoot,
  snapshotsOfSet,
  tagsOf,
} from './snapshots.ts'
import { restoreEntryPatterns } from './swap.ts'

/** The snapshots of the set, newest first. */
export const listSnapshots = async (context: DataContext): Promise<readonly StoredSnapshot[]> =>
  snapshotsOfSet(context.set, await context.repository.list(context))

/** What a first pass has found out, so that the pass in the pause need not ask again. */
export type SaveNotes = {
  readonly volumes: KnownVolumes
  /** The ID of the set's newest complete snapshot. */
  readonly previous?: string | undefined
  /** The data directories that have no files in it, by their paths in a snapshot. */
  readonly empty: string[]
}

/**
 * The data directories to save, and the names of those that are left out. restic itself would skip a missing path, or
 * save an empty mount point, and report success. Adds to `notes`. Throws `place-missing`, `place-empty`,
 * `place-unsupported` and `link-out`.
 * @param filled the names of the data directories that have had files on this machine, which the repository may not
 *   know
 */
export async function choosePlaces(context: DataContext, notes: SaveNotes, filled: readonly string[] = []) {
  const found = await findPlaces(context, notes.volumes)
  const skipped = found.filter((place) => place.kind === 'skipped')
  if (skipped.length === found.length) {
    const text = `there is nothing to save: ${skipped.map(({ name, reason }) => `${name} ${reason}`).join('; ')}`
    throw new DataFailureError({ kind: 'place-unsupported', text, hint: 'remove Backup=' })
  }
  const present = found.filter((place) => place.kind === 'local').filter(({ path }) => inspect(path) !== undefined)
  const isPresent = (name: string): boolean => present.some((place) => place.name === name)
  const missing = (name: string): DataFailureError => {
    const hint = `start the unit that creates it, or mount its disk, or ${excludeHint(name)}`
    return new DataFailureError({ kind: 'place-missing', text: `${name} does not exist on ${context.hostName}`, hint })
  }
  const empty = found.filter((place) => place.kind === 'no-volume' || (place.kind === 'local' && !hasFiles(place)))
  for (const { name, isOptional } of empty) if (!isOptional && !isPresent(name)) throw missing(name)
  const unknown = empty.map(({ snapshotPath }) => snapshotPath).filter((path) => !notes.empty.includes(path))
  const before =
    notes.previous === undefined ? undefined : await context.repository.measure(context, notes.previous, unknown)
  const emptied = empty.find(({ name, snapshotPath }) => filled.includes(name) || before?.get(snapshotPath)?.files)
  if (emptied !== undefined) {
    const { name } = emptied
    if (!isPresent(name)) throw missing(name)
    const hint = `if that is intended, create a file in it, or ${excludeHint(name)}`
    throw new DataFailureError({ kind: 'place-empty', text: `${name} had files before, and is empty now`, hint })
  }
  notes.empty.push(...unknown)
  refuseLinksOut(context, present)
  return { places: present, skipped }
}

const pathsOf = (places: readonly Pick<LocalPlace, 'path'>[]): readonly string[] => places.map(({ path }) => path)

/** Takes the snapshot that shortens the final pass. Its time is from before the flush, as `markChanged` needs it. */
export async function savePartial(context: DataContext, places: readonly LocalPlace[], parent: string | undefined) {
  const atMs = Math.floor(context.clock.nowMs())
  // After its page is written back, the next write through mmap sets a file's times again.
  await withOpened(pathsOf(places), openPlace, (pinned) => context.host.flush(pinned, context.signal))
  return { ...(await savePass(context, places, { kind: 'partial', parent })), atMs }
}

/** File times may be rounded down to a second, and come from a clock that lags by one tick. */
const timeMarginMs = 1020

/**
 * Makes the next pass read each file that has changed since `sinceMs`. restic compares times, and those miss a second
 * write to a dirty page through mmap, and a write in the same tick as its own `stat`.
 */
export async function markChanged({ signal }: DataContext, places: readonly LocalPlace[], sinceMs: number) {
  const since = `@${((sinceMs - timeMarginMs) / 1000).toFixed(3)}`
  for (const { path, excludes } of places) {
    const patterns = [...excludes.map(literalPattern), ...restoreEntryPatterns]
    const top = `./${basename(path)}`
    const pruned = patterns.flatMap((pattern) => ['-path', `${literalPattern(top)}/${pattern}`, '-prune', '-o'])
    // find follows no link, and with -execdir neither does touch: it gets names in the directory that find has open.
    const touch = ['-execdir', 'touch', '-a', '--no-create', '--no-dereference', '--', '{}', '+']
    using parent = openDirectory(dirname(path))
    const argv = ['find', top, '-ignore_readdir_race', ...pruned, '-type', 'f', '-newerct', since, ...touch]
    await runOrThrow(argv, signal, { directory: parent.pinned })
  }
}

type Pass = { readonly pause?: PauseLimit; readonly kind: PassKind; readonly parent: string | undefined }

/** Takes one snapshot. */
export async function savePass(context: DataContext, places: readonly LocalPlace[], pass: Pass): Promise<Snapshot> {
  const { set, clock } = context
  const { kind, parent, pause } = pass
  const found = places.flatMap((place) => findMountRecords(context.host.root, place) ?? [])
  const records = [...new Map(found.map((each) => [each.path, each])).values()].filter(({ path }) => inspect(path))
  const all: readonly Pick<LocalPlace, 'path' | 'snapshotPath' | 'mounts'>[] = [
    ...places,
    ...records.map(({ path, snapshotPath }) => ({ path, snapshotPath, mounts: [] })),
  ]
  const sourcesOf = (pinned: readonly string[]) =>
    places.length > 0
      ? all.map(({ path, snapshotPath, mounts }, index) => ({
          from: pinned[index] ?? '',
          to: snapshotPath,
          mounts: mounts.map((at) => at.slice(path.length + 1)),
        }))
      : set.places.map(({ place }) => ({ to: absentPathOf(place) }))
  const below = (top: string, patterns: readonly string[]) => patterns.map((each) => `${literalPattern(top)}/${each}`)
  const excludes = [
    ...places.flatMap(({ snapshotPath, excludes }) =>
      below(snapshotPath, [...excludes.map(literalPattern), ...restoreEntryPatterns]),
    ),
    ...records.flatMap(({ snapshotPath }) => below(snapshotPath, otherFilePatterns)),
  ]
  const tags = [
    ...tagsOf(set, kind, context.currentOrders?.().confirmedAtMs),
    ...(await readOwnerTags(context, places)),
  ]
  const atMs = Math.floor(clock.nowMs())
  const saved = await withOpened(pathsOf(all), openPlace, (pinned) =>
    context.repository.save(context, { sources: sourcesOf(pinned), excludes, tags, parent, pause }),
  )
  if (saved === undefined) throw pauseLimit(context)
  const { id, bytes } = saved
  if (saved.unread !== undefined && kind !== 'partial') {
    const unread = saved.unread.paths.map((item) => {
      const place = all.find(({ snapshotPath }) => isPathWithin(item, snapshotPath))
      return place === undefined ? item : join(place.path, item.slice(place.snapshotPath.length))
    })
    // A running unit may delete a file between restic's listing and its read.
    const areDeleted =
      kind === 'running' &&
      saved.unread.isAll &&
      unread.every((path) => !path.startsWith(snapshotRoot) && inspect(path) === undefined)
    if (!areDeleted) {
      const text = `restic could not read ${[...new Set(unread)].slice(0, 3).join(', ') || 'some files'}`
      const hint = 'look for disk errors with dmesg, or leave the files out with BackupExclude='
      throw new RejectedSnapshotError({ kind: 'unreadable-files', text, hint }, id)
    }
  }
  return { id, atMs, bytes, data: set.places.map(({ place }) => dataName(place)) }
}

/** A failure after restic has stored a snapshot with the tag `complete`. See `withoutRejected`. */
export class RejectedSnapshotError extends DataFailureError {
  readonly id: string
  constructor(failure: DataFailureError['failure'], id: string) {
    super(failure)
    this.id = id
  }
}

/** Runs a pass. If it rejects its snapshot, that is forgotten, so that no restore takes it as the newest. */
export async function withoutRejected<Value>(context: DataContext, pass: () => Promise<Value>): Promise<Value> {
  try {
    return await pass()
  } catch (error) {
    if (!(error instanceof RejectedSnapshotError)) throw error
    const forgetting = context.repository.forget(context, [error.id], { prune: false, waitMs: 60_000 })
    if (
      await forgetting.then(
        () => true,
        () => false,
      )
    )
      throw error
    const text = `${error.failure.text}; the incomplete snapshot ${error.id.slice(0, 8)} is still in the repository`
    const hint = resticCommand(context, `forget ${error.id.slice(0, 8)}`)
    throw new DataFailureError({ ...error.failure, text, hint })
  }
}

export const pauseLimit = ({ set }: DataContext): DataFailureError =>
  new DataFailureError({
    kind: 'pause-limit',
    text: `the backup has not finished within BackupPauseSec=${set.pauseMs / 1000}, so the units run again`,
    hint: 'see whether the repository answers, or raise BackupPauseSec= and apply again',
  })

/** Restores a snapshot beside the data directories of a set, and then replaces them with the restored copies. */
import {
  existsSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmSync,
  type Stats,
  statSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import type { DataTaskResult, Snapshot } from '@cluster/rollout'
import * as v from 'valibot'
import { DataFailureError, noSpace } from './failure.ts'
import { filesOf, readJson, writeJson } from './job-files.ts'
import { findMountRecords, installMountRecords, mountRecordsSchema } from './mount-records.ts'
import {
  createVolume,
  excludeHint,
  findPlaces,
  hasFiles,
  type KnownVolumes,
  keepVolumeOwner,
  type LocalPlace,
} from './places.ts'
import type { DataContext, PlaceSize } from './ports.ts'
import { ifPresent, inspect, isRoots, type Opened, openDirectory, removeTree, withEntry } from './safe-path.ts'
import { secureCopy } from './secure-copy.ts'
import { type StoredSnapshot, toSnapshot } from './snapshots.ts'
import { planSwap, stagingDirectoryOf, swapStepSchema, takeSwapStep } from './swap.ts'

const names = v.array(v.string())

/** Each state is written before the work that it names, or after the data that it promises is on the disk. */
const journalSchema = v.object({
  transfer: v.string(),
  snapshot: v.string(),
  atMs: v.number(),
  state: v.picklist(['staging', 'staged', 'swapping', 'installed']),
  /** The staging directories. They are the only directories that this program ever deletes. */
  directories: names,
  steps: v.array(swapStepSchema),
  /** The records to replace after the steps, each with the staging directory of its mount. */
  records: v.optional(v.array(v.object({ of: mountRecordsSchema, staging: v.string() }))),
  setAside: names,
  skipped: names,
  stripped: v.optional(names, []),
})

type Journal = v.InferOutput<typeof journalSchema>

/** What `check` has found out, so that `install` need not ask again. `paths` are those of the snapshot. */
export type RestoreNotes = { readonly volumes: KnownVolumes; paths?: readonly string[] | undefined }

const readJournalAt = (path: string) => v.parse(v.optional(journalSchema), readJson(path))
const readJournal = (context: DataContext) => readJournalAt(filesOf(context).journal)
const writeJournal = (context: DataContext, journal: Journal) => writeJournalAt(filesOf(context).journal, journal)

function writeJournalAt(path: string, journal: Journal): Journal {
  writeJson(path, journal, { fsync: true })
  syncDirectories([dirname(path), dirname(dirname(path))].map((directory) => realpathSync(directory)))
  return journal
}

function syncDirectories(paths: readonly string[]): void {
  for (const path of new Set(paths)) {
    using directory = ifPresent(() => openDirectory(path))
    if (directory !== undefined) fsyncSync(directory.descriptor)
  }
}

function removeAll(directories: readonly string[]): void {
  for (const directory of directories) removeTree(directory)
}

/** Deletes the journal at `path` and what it has staged, unless its swap has begun: only `install` may finish that. */
export function discardJournal(path: string): void {
  const journal = readJournalAt(path)
  if (journal === undefined || journal.state === 'swapping') return
  if (journal.state === 'staged') writeJournalAt(path, { ...journal, state: 'staging' })
  removeAll(journal.directories)
  rmSync(path)
}

const discardStaging = (context: DataContext): void => discardJournal(filesOf(context).journal)

/** The data directories to restore, with their volumes created. Throws `place-unsupported`. */
async function findTargets(context: DataContext, notes: RestoreNotes): Promise<readonly LocalPlace[]> {
  const isWanted = ({ snapshotPath }: { readonly snapshotPath: string }) => notes.paths?.includes(snapshotPath)
  let found = await findPlaces(context, notes.volumes)
  const absent = found.filter(({ kind }) => kind === 'no-volume')
  for (const { name } of absent) await createVolume(context, name)
  if (absent.length > 0) found = await findPlaces(context, notes.volumes)
  for (const place of found.filter(isWanted)) {
    const refuse = (reason: string, hint: string): DataFailureError =>
      new DataFailureError({ kind: 'place-unsupported', text: `on ${context.hostName}, ${place.name} ${reason}`, hint })
    if (place.kind === 'no-volume') throw refuse('cannot be created', 'create the volume by hand')
    if (place.kind === 'skipped') throw refuse(place.reason, `name another machine, or ${excludeHint(place.name)}`)
    const mount = place.isMountPoint && !inspect(place.path)?.isDirectory() ? place.path : place.mounts[0]
    if (mount !== undefined)
      throw refuse(`has a mount at ${mount}, which a restore cannot replace`, `unmount it, or ${excludeHint(mount)}`)
  }
  return found.filter((place) => place.kind === 'local')
}

const nearestExisting = (path: string): string => (existsSync(path) ? path : nearestExisting(dirname(path)))

/** restic writes the holes of sparse files, and each file ends in a block of its own. */
export const spaceFor = ({ bytes, entries }: PlaceSize): number => bytes + entries * 4096
const reservedBytes = 16 * 1024 * 1024
export const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 1024 / 1024)} MiB`

/** Finds out whether this machine can restore the snapshot, and gives it with its size. Adds to `notes`. */
export async function checkRestore(
  context: DataContext,
  stored: StoredSnapshot,
  notes: RestoreNotes,
): Promise<Snapshot> {
  discardStaging(context)
  notes.paths = stored.paths
  const targets = (await findTargets(context, notes)).filter(({ snapshotPath }) => stored.paths.includes(snapshotPath))
  const sizes = await context.repository.measure(
    context,
    stored.id,
    targets.map(({ snapshotPath }) => snapshotPath),
  )
  const needs = targets.flatMap((place) => {
    const size = sizes.get(place.snapshotPath)
    return size === undefined ? [] : { size, directory: nearestExisting(dirname(stagingDirectoryOf(place))) }
  })
  for (const group of Map.groupBy(needs, ({ directory }) => statSync(directory).dev).values()) {
    const directory = group[0]?.directory ?? '/'
    const needed = group.reduce((sum, { size }) => sum + spaceFor(size), reservedBytes)
    const free = context.host.freeBytes(directory)
    if (needed > free)
      throw noSpace(context, `needs ${mebibytes(needed)} in ${directory}, which has ${mebibytes(free)} free`)
  }
  return { ...toSnapshot(stored), bytes: needs.reduce((sum, { size }) => sum + size.bytes, 0) }
}

const stagedCopyOf = (place: LocalPlace): string => join(stagingDirectoryOf(place), place.snapshotPath)
const isStaged = (place: LocalPlace): boolean => inspect(stagedCopyOf(place)) !== undefined

/**
 * Whether only root can enter a directory. Whoever owns the one above it can still rename it, and substitute another
 * directory.
 */
const isPrivate = (status: Stats | undefined): boolean =>
  status?.isDirectory() === true && isRoots(status) && (status.mode & 0o077) === 0

const replacedError = (directory: string): DataFailureError =>
  new DataFailureError({
    kind: 'failed',
    text: `${directory} was moved or replaced during the restore`,
    hint: 'a process that can write to the parent directory may be hostile: stop the units, and run the command again',
  })

function createStaging(directory: string): Opened {
  withEntry(directory, (entry) => mkdirSync(entry, 0o700), 0o755)
  const opened = ifPresent(() => openDirectory(directory))
  if (opened && isPrivate(fstatSync(opened.descriptor)) && readdirSync(opened.pinned).length === 0) return opened
  opened?.[Symbol.dispose]()
  throw replacedError(directory)
}

/** Restores each data directory into a new directory, and flushes it. After a failure, nothing of that is left. */
async function restoreBeside(context: DataContext, transfer: string, snapshot: string, notes: RestoreNotes) {
  discardStaging(context)
  const targets = await findTargets(context, notes)
  const directories = targets.map(stagingDirectoryOf)
  const begun = {
    transfer,
    snapshot,
    atMs: context.clock.nowMs(),
    directories,
    steps: [],
    setAside: [],
    skipped: [],
    stripped: [],
  }
  writeJournal(context, { ...begun, state: 'staging' })
  const held: Staging[] = []
  const findMoved = () => held.find(({ place, opened }) => readlinkSync(opened.pinned) !== stagingDirectoryOf(place))
  let restored: readonly LocalPlace[]
  let stripped: string[]
  try {
    removeAll(directories)
    for (const place of targets) held.push({ place, opened: createStaging(stagingDirectoryOf(place)) })
    await fetchSnapshot(context, snapshot, held)
    restored = targets.filter(isStaged)
    const lacking = targets.find((place) => notes.paths?.includes(place.snapshotPath) && !restored.includes(place))
    if (lacking !== undefined) throw new Error(`restic has restored no files of ${lacking.name}`)
    stripped = restored.flatMap((place) => secureCopy(place, stagedCopyOf(place)))
    await context.host.flush(
      held.map(({ opened }) => opened.pinned),
      context.signal,
    )
    if (findMoved() !== undefined) throw new Error('the restored copy was moved while it was being checked')
  } catch (error) {
    const moved = findMoved()
    removeAll(held.map(({ opened }) => readlinkSync(opened.pinned)))
    discardStaging(context)
    throw moved === undefined ? error : replacedError(stagingDirectoryOf(moved.place))
  } finally {
    for (const { opened } of held) opened[Symbol.dispose]()
  }
  const all = await findPlaces(context, notes.volumes)
  const skipped = all.map(({ name }) => name).filter((name) => !restored.some((place) => place.name === name))
  return { restored, journal: { ...begun, skipped, stripped, state: 'staged' } satisfies Journal }
}

type Staging = { readonly place: LocalPlace; readonly opened: Opened }

/** Restores all data directories at once. After a failure, it returns only when each restore has ended. */
async function fetchSnapshot(context: DataContext, snapshot: string, held: readonly Staging[]): Promise<void> {
  const stop = new AbortController()
  const signal = AbortSignal.any([context.signal, stop.signal])
  const abortAll = (error: unknown): void => stop.abort(error)
  const directories = held.map(({ opened }) => opened.pinned)
  let isRestoring = true
  // The disk works while restic does, so that little is left to flush at the end.
  const flushing = (async () => {
    while (isRestoring && !signal.aborted)
      await Promise.all([context.host.flush(directories, signal), context.clock.sleep(50, signal)])
  })().catch(abortAll)
  const restore = async ({ place, opened }: Staging): Promise<void> => {
    for (const each of [place, findMountRecords(context.host.root, place)])
      if (each) await context.repository.restore({ ...context, signal }, snapshot, each.snapshotPath, opened.pinned)
  }
  await Promise.all(held.map((each) => restore(each).catch(abortAll)))
  isRestoring = false
  await flushing
  signal.throwIfAborted()
}

/** Restores a checked snapshot beside the data directories. Gives the names of the data directories that it lacks. */
export async function stageSnapshot(context: DataContext, transfer: string, snapshot: string, notes: RestoreNotes) {
  // The data directories are half replaced, and the units stay stopped. `install` finishes that first, and then stages.
  if (readJournal(context)?.state === 'swapping') return []
  return writeJournal(context, (await restoreBeside(context, transfer, snapshot, notes)).journal).skipped
}

/**
 * Puts a snapshot in the data directories, while the units are stopped. It continues where an earlier attempt has
 * ended.
 */
export async function installSnapshot(
  context: DataContext,
  transfer: string,
  snapshot: string,
  notes: RestoreNotes,
): Promise<Pick<DataTaskResult, 'setAside' | 'skipped' | 'stripped'>> {
  let earlier = readJournal(context)
  const wasSwapping = earlier?.state === 'swapping'
  const isOurs = earlier?.transfer === transfer && earlier.snapshot === snapshot
  if (earlier?.state === 'swapping') {
    const journal = earlier
    earlier = await swap(context, journal).catch((error: unknown) => {
      if (isOurs) throw error
      // The data directories have changed since that transfer. The new swap sets aside whatever they have now.
      return writeJournal(context, { ...journal, state: 'installed' })
    })
  }
  if (isOurs && earlier?.state === 'installed') return resultOf(earlier)
  const { restored, journal } =
    (isOurs && earlier?.state === 'staged' && (await findStaged(context, earlier, notes))) ||
    (await restoreBeside(context, transfer, snapshot, notes))
  // A volume without files may never have been mounted, and then still needs the owner that its image gives it.
  const filled = restored.filter((place) => hasFiles({ path: stagedCopyOf(place), excludes: [] }))
  await Promise.all(filled.map(({ name }) => keepVolumeOwner(context, name)))
  context.signal.throwIfAborted()
  const plans = restored.map((place) => planSwap(place, stagedCopyOf(place)))
  const setAside = [...((wasSwapping && earlier?.setAside) || []), ...plans.flatMap((plan) => plan.setAside)]
  const steps = plans.flatMap((plan) => plan.steps)
  const records = restored.flatMap((place) => {
    const of = findMountRecords(context.host.root, place)
    return of === undefined ? [] : { of, staging: stagingDirectoryOf(place) }
  })
  const swapping = writeJournal(context, { ...journal, state: 'swapping', steps, records, setAside })
  return resultOf(await swap(context, swapping))
}

const resultOf = ({ setAside, skipped, stripped }: Journal) => ({
  setAside,
  skipped,
  stripped: stripped.length > 0 ? stripped.slice(0, 100) : undefined,
})

/** The staged data directories; `undefined` if one has been deleted or has moved since. */
async function findStaged(context: DataContext, journal: Journal, notes: RestoreNotes) {
  const restored = (await findTargets(context, notes)).filter(({ name }) => !journal.skipped.includes(name))
  const isWhole = restored.length + journal.skipped.length === context.set.places.length && restored.every(isStaged)
  if (!isWhole || !restored.every((place) => isPrivate(inspect(stagingDirectoryOf(place))))) return undefined
  // The units ran since the check, and one that can write beside the staging directory may have exchanged it.
  for (const place of restored.filter(isStagingExposed)) secureCopy(place, stagedCopyOf(place))
  return { restored, journal }
}

function isStagingExposed(place: LocalPlace): boolean {
  const parent = inspect(dirname(stagingDirectoryOf(place)))
  return place.isMountPoint || parent === undefined || !isRoots(parent) || (parent.mode & 0o022) !== 0
}

async function swap(context: DataContext, journal: Journal): Promise<Journal> {
  // A step whose source is missing counts as taken, so a deleted copy must not pass for an installed one.
  const lost = journal.directories.find((directory) => !isPrivate(inspect(directory)))
  if (lost !== undefined) throw new Error(`${lost} was deleted or replaced during the restore`)
  for (const step of journal.steps) takeSwapStep(step)
  syncDirectories(
    journal.steps.flatMap((step) => (step.kind === 'own' ? step.path : [dirname(step.to), dirname(step.from)])),
  )
  for (const { of, staging } of journal.records ?? []) {
    installMountRecords(of, staging)
    await context.host.flush([of.path], context.signal)
  }
  const installed = writeJournal(context, { ...journal, state: 'installed', steps: [] })
  removeAll(journal.directories)
  return installed
}

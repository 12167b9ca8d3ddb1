/** Restores a snapshot beside the places of a set, and then puts it in their place. */
import { closeSync, existsSync, fsyncSync, lstatSync, mkdirSync, openSync, rmSync, statSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { groupBy } from '@cluster/prelude'
import type { DataTaskResult, Snapshot } from '@cluster/rollout'
import * as v from 'valibot'
import { DataFailureError, noSpace } from './failure.ts'
import { filesOf, readJson, writeJson } from './job-files.ts'
import { createVolume, excludeHint, findPlaces, type KnownVolumes, type LocalPlace } from './places.ts'
import type { DataContext, PlaceSize } from './ports.ts'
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
  setAside: names,
  skipped: names,
})

type Journal = v.InferOutput<typeof journalSchema>

/** What `check` has found out, so that `install` need not ask again. `paths` are those of the snapshot. */
export type RestoreNotes = { readonly volumes: KnownVolumes; paths?: readonly string[] | undefined }

const readJournal = (context: DataContext) => v.parse(v.optional(journalSchema), readJson(filesOf(context).journal))

function writeJournal(context: DataContext, journal: Journal): Journal {
  const path = filesOf(context).journal
  writeJson(path, journal, { fsync: true })
  syncDirectories([dirname(path), dirname(dirname(path))])
  return journal
}

function syncDirectories(paths: readonly string[]): void {
  for (const path of new Set(paths.filter((each) => existsSync(each)))) {
    const descriptor = openSync(path, 'r')
    try {
      fsyncSync(descriptor)
    } finally {
      closeSync(descriptor)
    }
  }
}

const removeAll = async (directories: readonly string[]): Promise<void> =>
  void (await Promise.all(directories.map((path) => rm(path, { recursive: true, force: true }))))

/** Deletes what an earlier task has staged, unless its swap has begun: only `install` may finish that. */
async function discardStaging(context: DataContext): Promise<void> {
  const journal = readJournal(context)
  if (journal === undefined || journal.state === 'swapping') return
  if (journal.state === 'staged') writeJournal(context, { ...journal, state: 'staging' })
  await removeAll(journal.directories)
  rmSync(filesOf(context).journal)
}

/** Deletes the staged copy of a restore that was canceled. One that still waits would stage it again. */
export async function discardAbandonedStaging(context: DataContext): Promise<void> {
  const journal = readJournal(context)
  if (journal !== undefined && journal.atMs < context.clock.nowMs() - 86_400_000) await discardStaging(context)
}

/** The places to restore, with their volumes created. Throws `place-unsupported`. */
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
    const mount = place.isMountPoint && !statSync(place.path).isDirectory() ? place.path : place.mounts[0]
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
  await discardStaging(context)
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
  for (const group of groupBy(needs, ({ directory }) => statSync(directory).dev).values()) {
    const directory = group[0]?.directory ?? '/'
    const needed = group.reduce((sum, { size }) => sum + spaceFor(size), reservedBytes)
    const free = context.host.freeBytes(directory)
    if (needed > free)
      throw noSpace(context, `needs ${mebibytes(needed)} in ${directory}, which has ${mebibytes(free)} free`)
  }
  return { ...toSnapshot(stored), bytes: needs.reduce((sum, { size }) => sum + size.bytes, 0) }
}

const stagedCopyOf = (place: LocalPlace): string => join(stagingDirectoryOf(place), place.snapshotPath)
const isStaged = (place: LocalPlace): boolean => lstatSync(stagedCopyOf(place), { throwIfNoEntry: false }) !== undefined

/** Restores each place into a new directory, and flushes it. After a failure, nothing of that is left. */
async function restoreBeside(context: DataContext, transfer: string, snapshot: string, notes: RestoreNotes) {
  await discardStaging(context)
  const targets = await findTargets(context, notes)
  const directories = targets.map(stagingDirectoryOf)
  const begun = { transfer, snapshot, atMs: context.clock.nowMs(), directories, steps: [], setAside: [], skipped: [] }
  writeJournal(context, { ...begun, state: 'staging' })
  const stop = new AbortController()
  const signal = AbortSignal.any([context.signal, stop.signal])
  try {
    await removeAll(directories)
    for (const directory of directories) {
      ensureDirectory(dirname(directory))
      mkdirSync(directory, { mode: 0o700 })
    }
    let isRestoring = true
    // The disk works while restic does, so that little is left to flush at the end.
    const flushing = (async () => {
      while (isRestoring) await Promise.all([context.host.flush(directories, signal), context.clock.sleep(50, signal)])
    })()
    const restores = targets.map((place) =>
      context.repository.restore({ ...context, signal }, snapshot, place.snapshotPath, stagingDirectoryOf(place)),
    )
    const abortAll = (error: unknown): void => stop.abort(error)
    void flushing.catch(abortAll)
    await Promise.all(restores.map((restore) => restore.catch(abortAll)))
    isRestoring = false
    await Promise.all([flushing.catch(abortAll), context.host.flush(directories, signal)])
    signal.throwIfAborted()
    const lacking = targets.find((place) => notes.paths?.includes(place.snapshotPath) && !isStaged(place))
    if (lacking !== undefined) throw new Error(`restic has restored nothing of ${lacking.name}`)
  } catch (error) {
    await discardStaging(context)
    throw error
  }
  const restored = targets.filter(isStaged)
  const all = await findPlaces(context, notes.volumes)
  const skipped = all.map(({ name }) => name).filter((name) => !restored.some((place) => place.name === name))
  return { restored, journal: { ...begun, skipped, state: 'staged' } satisfies Journal }
}

/** Restores a checked snapshot beside the places. Gives the names of the places that it lacks. */
export async function stageSnapshot(context: DataContext, transfer: string, snapshot: string, notes: RestoreNotes) {
  // The places are half replaced, and the units stay stopped. `install` finishes that first, and then stages.
  if (readJournal(context)?.state === 'swapping') return []
  return writeJournal(context, (await restoreBeside(context, transfer, snapshot, notes)).journal).skipped
}

/** Puts a snapshot in the places, while the units are stopped. It continues where an earlier attempt has ended. */
export async function installSnapshot(
  context: DataContext,
  transfer: string,
  snapshot: string,
  notes: RestoreNotes,
): Promise<Pick<DataTaskResult, 'setAside' | 'skipped'>> {
  let earlier = readJournal(context)
  const wasSwapping = earlier?.state === 'swapping'
  const isOurs = earlier?.transfer === transfer && earlier.snapshot === snapshot
  if (earlier?.state === 'swapping') {
    const journal = earlier
    earlier = await swap(context, journal).catch((error: unknown) => {
      if (isOurs) throw error
      // The places have changed since that transfer. The new swap sets aside whatever they have now.
      return writeJournal(context, { ...journal, state: 'installed' })
    })
  }
  if (isOurs && earlier?.state === 'installed') return { setAside: earlier.setAside, skipped: earlier.skipped }
  const { restored, journal } =
    (isOurs && earlier?.state === 'staged' && (await findStaged(context, earlier, notes))) ||
    (await restoreBeside(context, transfer, snapshot, notes))
  context.signal.throwIfAborted()
  const plans = restored.map((place) => planSwap(place, stagedCopyOf(place)))
  const setAside = [...((wasSwapping && earlier?.setAside) || []), ...plans.flatMap((plan) => plan.setAside)]
  const steps = plans.flatMap((plan) => plan.steps)
  await swap(context, writeJournal(context, { ...journal, state: 'swapping', steps, setAside }))
  return { setAside, skipped: journal.skipped }
}

/** The staged places; `undefined` if one has been deleted or has moved since. */
async function findStaged(context: DataContext, journal: Journal, notes: RestoreNotes) {
  const restored = (await findTargets(context, notes)).filter(({ name }) => !journal.skipped.includes(name))
  const isWhole = restored.length + journal.skipped.length === context.set.places.length && restored.every(isStaged)
  return isWhole ? { restored, journal } : undefined
}

async function swap(context: DataContext, journal: Journal): Promise<Journal> {
  // A step whose source is missing counts as taken, so a deleted copy must not pass for an installed one.
  const lost = journal.directories.find((directory) => !existsSync(directory))
  if (lost !== undefined) throw new Error(`${lost} was deleted during the restore`)
  for (const step of journal.steps) takeSwapStep(step)
  syncDirectories(
    journal.steps.flatMap((step) => (step.kind === 'own' ? step.path : [dirname(step.to), dirname(step.from)])),
  )
  const installed = writeJournal(context, { ...journal, state: 'installed', steps: [] })
  await removeAll(journal.directories)
  return installed
}

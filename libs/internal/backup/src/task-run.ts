/** A verification, the check of a new `restic.env`, or one task of a move or a restore. */
import type { DataTask, DataTaskResult, Snapshot } from '@cluster/rollout'
import * as v from 'valibot'
import { DataFailureError, resticCommand } from './failure.ts'
import { filesOf, readJson, writeJson } from './job-files.ts'
import { checkOwners } from './owners.ts'
import type { DataContext } from './ports.ts'
import { checkRestore, installSnapshot, stageSnapshot } from './restore.ts'
import { choosePlaces, listSnapshots, markChanged, savePartial, savePass, withoutRejected } from './save.ts'
import { isComplete, isFromFuture, parentFor, type StoredSnapshot } from './snapshots.ts'
import { volumeStorageSchema } from './storage.ts'
import { surveyRepository } from './survey.ts'
import { checkNeeds, fingerprintPlaces } from './target.ts'
import { verifySnapshot } from './verify.ts'

const notesSchema = v.object({
  transfer: v.string(),
  volumes: v.record(v.string(), volumeStorageSchema),
  previous: v.optional(v.string()),
  empty: v.array(v.string()),
  paths: v.optional(v.array(v.string())),
  /**
   * The fingerprint of the data directories after `install`. It must not outlive a boot: a power cut can keep a write,
   * and lose its time.
   */
  installed: v.optional(v.string()),
})

type Notes = Omit<v.InferOutput<typeof notesSchema>, 'paths'> & { paths?: readonly string[] | undefined }

/** Carries out a task. The units are down during `final` and `install`, so those call restic only for the data itself. */
export async function runTask(context: DataContext, task: DataTask): Promise<DataTaskResult> {
  if (task.action === 'verify') return verifySnapshot(context, task.snapshot).then(() => ({ snapshot: task.snapshot }))
  if (task.action === 'open') return await openRepository(context, task.snapshot)
  const path = filesOf(context).notes
  const stored = v.safeParse(notesSchema, readJson(path))
  const isOurs = stored.success && stored.output.transfer === task.id
  const notes: Notes = isOurs ? stored.output : { transfer: task.id, volumes: {}, empty: [] }
  const result = await carryOut(context, task, notes)
  writeJson(path, notes)
  return result
}

async function openRepository(context: DataContext, snapshot: Snapshot | undefined): Promise<DataTaskResult> {
  const stored = await context.repository.list(context)
  if (snapshot === undefined || stored.some(({ id }) => id === snapshot.id)) return { snapshot }
  const text = `the repository lacks the last good backup, snapshot ${snapshot.id.slice(0, 8)}`
  throw new DataFailureError({ kind: 'no-snapshot', text, hint: 'check RESTIC_REPOSITORY' })
}

async function carryOut(
  context: DataContext,
  task: Exclude<DataTask, { action: 'open' | 'verify' }>,
  notes: Notes,
): Promise<DataTaskResult> {
  await checkNeeds(context, task.needs)
  switch (task.action) {
    case 'survey':
      await surveyRepository(context)
      return {}
    case 'live': {
      const earlier = await listSnapshots(context)
      notes.previous = earlier.find(isComplete)?.id
      const { places, skipped } = await choosePlaces(context, notes, task.filled)
      const snapshot = await savePartial(context, places, parentFor('partial', earlier)?.id)
      return { snapshot, skipped: skipped.map(({ name }) => name) }
    }
    case 'final': {
      const { places, skipped } = await choosePlaces(context, notes, task.filled)
      await markChanged(context, places, task.snapshot.atMs)
      const pass = { kind: 'stopped', parent: task.snapshot.id } as const
      const snapshot = await withoutRejected(context, () => savePass(context, places, pass))
      return { snapshot, skipped: skipped.map(({ name }) => name) }
    }
    case 'check': {
      const stored = chooseSnapshot(context, await listSnapshots(context), task.snapshot.id)
      await checkOwners(context, stored, task.needs)
      await checkRestore(context, stored, notes)
      return { snapshot: task.snapshot }
    }
    case 'stage': {
      const stored = chooseSnapshot(context, (await listSnapshots(context)).filter(isComplete), task.wanted)
      await checkOwners(context, stored, task.needs)
      const snapshot = await checkRestore(context, stored, notes)
      return { snapshot, skipped: await stageSnapshot(context, task.id, snapshot.id, notes) }
    }
    case 'install': {
      const outcome = await installSnapshot(context, task.id, task.snapshot.id, notes)
      // Without it the transfer only lacks its way back.
      notes.installed = await fingerprintPlaces(context, notes.volumes).catch(() => undefined)
      return { snapshot: task.snapshot, ...outcome }
    }
    case 'compare':
      if (notes.installed === (await fingerprintPlaces(context, notes.volumes))) return { snapshot: task.snapshot }
      throw new DataFailureError({ kind: 'failed', text: `the data on ${context.hostName} may have changed` })
  }
}

/** The snapshot whose ID begins with `wanted`, or the newest. */
function chooseSnapshot(context: DataContext, snapshots: readonly StoredSnapshot[], wanted?: string) {
  const { set, hostName, clock } = context
  const [found, second] = snapshots.filter(({ id }) => id.startsWith(wanted ?? ''))
  // Skipping that snapshot would restore old data without a word if this machine's clock is the wrong one.
  if (found !== undefined && wanted === undefined && isFromFuture(found, clock.nowMs())) {
    const id = found.id.slice(0, 8)
    throw new DataFailureError({
      kind: 'failed',
      text: `the newest snapshot of ${set.unit}, ${id}, is dated ${found.time.slice(0, 16)}, which is in the future for ${hostName}`,
      hint: `check the clock of ${hostName}; if the clock is right, the snapshot may be forged: name another one with "fleetctl data restore --snapshot ID ${set.unit}", or delete it ${resticCommand(context, `forget ${id}`)}`,
    })
  }
  if (found !== undefined && (wanted === undefined || second === undefined)) return found
  const what = found === undefined ? 'no snapshot' : 'several snapshots'
  const which = wanted === undefined ? '' : ` whose ID begins with ${wanted.slice(0, 16)}`
  const newest = snapshots.slice(0, 5).map(({ id, time }) => `${id.slice(0, 8)} (${time.slice(0, 16)})`)
  const text = `the repository, as ${hostName} sees it, has ${what} of ${set.unit}${which}`
  const hint =
    newest.length > 0
      ? `name one of: ${newest.join(', ')}`
      : `check RESTIC_REPOSITORY, and that the application and its volumes and directories had the same names when the backup was made`
  throw new DataFailureError({ kind: 'no-snapshot', text, hint })
}

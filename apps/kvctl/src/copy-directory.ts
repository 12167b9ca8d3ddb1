/**
 * Copies a data directory, even one in use, under new cluster and member IDs: the newest complete snapshot and every
 * entry after it. The copy has every write that was acknowledged before it began, because such a write is flushed, and
 * all flushed entries are copied whether or not their commit was recorded. It lacks the key that signs tokens.
 */

import { mkdir, rm } from 'node:fs/promises'
import { randomClusterAndMemberIds, redactEntry, redactSnapshot, runThenCloseWal } from '@cluster/kv-server/internal'
import { isClusterError } from '@cluster/prelude'
import { type InspectedSnapshot, type LogEntry, type LogInspection, openLog, openSnapshots } from '@cluster/wal'
import { createDataDirectory } from './create-data-directory.ts'
import { inspectDataDirectory } from './data-directory.ts'
import { kvctlError } from './failure.ts'

type CopyOptions = {
  readonly from: string
  /** The directory to copy to. It must not exist, or be empty. */
  readonly to: string
  /** The size of the copy's log segments. */
  readonly segmentSizeBytes?: number | undefined
}

/** A running store may delete old files during the copy. The copy then starts again, at most this many times. */
const attemptsMax = 5

/** Entries are written in batches of about this size. */
const batchBytes = 1024 * 1024

/**
 * Copies a data directory atomically: the target path appears only when the copy is complete and flushed.
 *
 * @throws KvctlError if the source is damaged or not a data directory, or if the target cannot be written
 */
export async function copyDataDirectory({ from, to, segmentSizeBytes }: CopyOptions): Promise<void> {
  await createDataDirectory(to, async (aside) => {
    for (let attempt = 1; ; attempt++) {
      if (await tryCopy({ from, to: aside, segmentSizeBytes })) return
      if (attempt === attemptsMax)
        throw kvctlError(`${from} changed during all ${attempt} attempts to copy it`, 'try again')
      await rm(aside, { recursive: true, force: true })
    }
  })
}

/** Returns false if files were deleted or changed during the copy. */
async function tryCopy({ from, to, segmentSizeBytes }: CopyOptions): Promise<boolean> {
  const inspection = inspectDataDirectory(from)
  const damage = inspection.findings.find(({ severity }) => severity === 'error')
  if (damage !== undefined) {
    const hint = 'a copy would be damaged too: restore an older backup'
    throw kvctlError(`${damage.path} is damaged at byte ${damage.offset}: ${damage.what}`, hint)
  }
  const snapshot = inspection.snapshots.find(({ isWhole }) => isWhole)
  const { identity } = inspection
  if (identity === undefined) throw kvctlError(`${from} does not contain a member ID`, `check it: kvctl check ${from}`)
  await mkdir(to, { mode: 0o700 })
  const { log } = openLog({
    directory: to,
    identity: { ...identity, ...randomClusterAndMemberIds() },
    segmentSizeBytes,
  })
  return await runThenCloseWal(log, async () => {
    if (snapshot !== undefined) {
      if (!(await copySnapshot(from, to, snapshot))) return false
      log.release(snapshot, snapshot.index)
    }
    return copyEntries(inspection, snapshot?.index ?? 0, (entries, commit) => {
      log.append({ entries, hardState: { term: inspection.hardState.term, votedFor: undefined, commit } })
      log.sync()
    })
  })
}

async function copySnapshot(from: string, to: string, at: InspectedSnapshot): Promise<boolean> {
  const writer = await openSnapshots({ directory: to }).create(at)
  try {
    for await (const part of redactSnapshot(openSnapshots({ directory: from }).read(at))) await writer.write(part)
    await writer.commit()
    return true
  } catch (error) {
    await writer.abort().catch(() => undefined)
    // The running store has deleted this snapshot for a newer one, so the copy must start again.
    if (isClusterError(error, 'wal/snapshot-failed')) return false
    throw error
  }
}

function copyEntries(
  { entries, lastIndex }: LogInspection,
  afterIndex: number,
  append: (entries: readonly LogEntry[], commit: number) => void,
): boolean {
  let batch: LogEntry[] = []
  let sizeBytes = 0
  let copied = afterIndex
  const flush = (): void => {
    append(batch, copied)
    batch = []
    sizeBytes = 0
  }
  try {
    for (const entry of entries) {
      if (entry.index <= afterIndex) continue
      // The running store has recycled this WAL segment, so it holds other entries than when the directory was listed.
      if (entry.index !== copied + 1) return false
      copied = entry.index
      batch.push(redactEntry(entry))
      sizeBytes += entry.data.length
      if (sizeBytes >= batchBytes) flush()
    }
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return false
    throw error
  }
  flush()
  return copied >= lastIndex
}

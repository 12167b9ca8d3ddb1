/** Deletes the copies of large files that this machine no longer needs. */
import { isLargeFile } from '@cluster/rollout'
import type { LargeFileContext } from './ports.ts'

/** A copy without a record or a file set is kept this long: an upload or a download has yet to give it one. */
const graceMs = 120_000

/** A machine keeps the large files of its file sets, so that it does not fetch them again when another file changes. */
export function createCopyCollector(
  { storage, member, registry, currentView, clock }: LargeFileContext,
  listFileSets: () => Promise<readonly string[]>,
) {
  /** The large files of each file set that is being installed. */
  const pinned = new Set<readonly string[]>()
  let filesOfSets = new Map<string, readonly string[]>()
  let unusedSinceMs = new Map<string, number>()

  async function findUsed(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const found = new Map<string, readonly string[]>()
    const read = async (set: string) =>
      (await registry.blobs.readFileSet(set, signal))?.files.filter(isLargeFile).map(({ sha256 }) => sha256)
    for (const set of await listFileSets()) {
      const files = filesOfSets.get(set) ?? (await read(set))
      if (files !== undefined) found.set(set, files)
    }
    filesOfSets = found
    return new Set([...found.values(), ...pinned].flat())
  }

  return {
    /** Keeps these files until `work` has ended. */
    async whilePinned(hashes: readonly string[], work: () => Promise<void>): Promise<void> {
      pinned.add(hashes)
      await work().finally(() => pinned.delete(hashes))
    },
    async collect(signal: AbortSignal): Promise<void> {
      const [before, nowMs, held] = [unusedSinceMs, clock.monotonicMs(), await storage.list()]
      unusedSinceMs = new Map()
      if (held.length === 0) return
      const records = member === undefined ? new Map() : (await currentView(signal))?.records.largeFile
      if (records === undefined) return
      const used = await findUsed(signal)
      for (const sha256 of held.filter((each) => !records.has(each) && !used.has(each))) {
        const sinceMs = before.get(sha256) ?? nowMs
        if (nowMs - sinceMs >= graceMs) await storage.remove(sha256)
        else unusedSinceMs.set(sha256, sinceMs)
      }
    },
  }
}

/**
 * Blobs, stored under the SHA-256 of their bytes. No store lists keys without their values, so each blob has a small
 * entry in an index, which is also its guard against the garbage collector:
 *
 * - An upload sets the entry to `writing`, writes the blob, and then sets the size by compare-and-set.
 * - A commit rewrites the entries of its blobs by compare-and-set. That starts their grace period again.
 * - The collector sets an entry to `deleting` by compare-and-set, and only then deletes the blob that it has read.
 *
 * So an entry with a size always has its blob, and a crash at any point leaves an entry that is collected later.
 */
import type { Kv, Revision as StoreRevision } from '@cluster/kv'
import { createSerialQueue } from '@cluster/prelude'
import type { Revision } from '@cluster/rollout'
import { type FileSet, revisionLimits, sha256Hex } from '@cluster/rollout'
import { readFleetSettings, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { decodeFileSet, decodeRevision } from './application-codecs.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'

/** `sizeBytes` is absent while the blob is being written or deleted, and if it is damaged. */
export type BlobIndexEntry = { readonly sizeBytes: number | undefined; readonly revision: StoreRevision }

type Claim = { readonly sizeBytes: number; readonly quotaBytes: number; readonly signal: AbortSignal | undefined }

const sizeOf = (value: string | undefined) => (/^\d+$/.test(value ?? '') ? Number(value) : undefined)
/** The decoded revisions that are kept in memory may come from this many bytes. */
const cachedBytesMax = 16 * 1024 * 1024

/**
 * The total size of all blobs up to which a file, or a revision, is stored. The difference leaves room for a rollback
 * when files have filled their quota. In base64 the larger one is half of the 256 MiB that a reader of the store accepts.
 */
export const blobQuotaBytes = { file: 80 * 1024 * 1024, revision: 96 * 1024 * 1024 } as const

/** A small blob counts as 4 KiB, which limits the length of the index. One of unknown size counts as the largest. */
const chargedBytes = (sizeBytes: number = revisionLimits.fileBytesMax): number => Math.max(sizeBytes, 4096)
/** The index is read again after this many bytes. So each further thread can exceed the quota by about as much. */
const uncountedBytesMax = 1024 * 1024

/** The hashes of the file sets that a revision's units name. */
export const fileSetsOf = ({ groups }: Revision): ReadonlySet<string> =>
  new Set(
    groups
      .flatMap(({ text, instances = [] }) => [text, ...instances.flatMap((each) => each.text ?? [])])
      .flatMap((text) => readFleetSettings('', readOptionsOrEmpty(text)).fileSet ?? []),
  )

/** All methods throw the KvErrors of the store. */
export function createBlobStore(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'api')
  const revisions = new Map<string, Revision>()
  let cachedBytes = 0
  const read = (sha256: string, signal?: AbortSignal) => keys.blob(sha256).get(signal)

  /**
   * Starts the grace period of a blob again, and returns whether the blob is intact. A blob that was deleted or
   * changed in the store counts as missing from then on, so that the next upload repairs it.
   */
  async function keep(sha256: string, signal?: AbortSignal): Promise<boolean> {
    const key = keys.blobIndex(sha256)
    const value = await key.get(signal)
    if (value === undefined || sizeOf(value) === undefined) return false
    const isWhole = await isIntact(sha256, signal)
    return (await key.put(isWhole ? value : 'damaged', { onlyIf: key.holds(value), signal })).ok && isWhole
  }

  async function isIntact(sha256: string, signal?: AbortSignal): Promise<boolean> {
    const bytes = await read(sha256, signal)
    return bytes !== undefined && sha256Hex(bytes) === sha256
  }

  async function readIndex(signal?: AbortSignal): Promise<ReadonlyMap<string, BlobIndexEntry>> {
    const { entries } = await kv.range(keyspace.blobIndexes, signal)
    return new Map(
      entries.map(({ key, value, revision }) => [
        key.slice(keyspace.blobIndexes.length + 1),
        { sizeBytes: sizeOf(value), revision },
      ]),
    )
  }

  let usage: { readonly countedBytes: number; addedBytes: number } | undefined
  const enqueue = createSerialQueue()

  /** Sets an entry from `found` to `writing`, if the quota has room. Claims run in turn, so each counts the earlier ones. */
  function claim(sha256: string, found: string | undefined, { sizeBytes, quotaBytes, signal }: Claim) {
    const bytes = chargedBytes(sizeBytes)
    const run = async (): Promise<'claimed' | 'changed' | 'full'> => {
      const addedBytes = (usage?.addedBytes ?? 0) + bytes
      if (usage === undefined || addedBytes > uncountedBytesMax || usage.countedBytes + addedBytes > quotaBytes) {
        const others = [...(await readIndex(signal))].filter(([other]) => other !== sha256)
        usage = {
          countedBytes: others.reduce((sum, [, entry]) => sum + chargedBytes(entry.sizeBytes), 0),
          addedBytes: 0,
        }
      }
      // A blob that has an entry was accepted before, and its repair must not fail.
      if (found === undefined && usage.countedBytes + usage.addedBytes + bytes > quotaBytes) return 'full'
      usage.addedBytes += bytes
      const key = keys.blobIndex(sha256)
      return (await key.put('writing', { onlyIf: key.holds(found), signal })).ok ? 'claimed' : 'changed'
    }
    return enqueue(run)
  }

  return {
    read,
    keep,
    isIntact,
    /** Stores bytes whose hash the caller has checked. Returns false, and writes nothing, if the quota has no room. */
    async write(
      sha256: string,
      bytes: Uint8Array,
      kind: keyof typeof blobQuotaBytes,
      signal?: AbortSignal,
    ): Promise<boolean> {
      const key = keys.blobIndex(sha256)
      while (!(await keep(sha256, signal))) {
        const found = await key.get(signal)
        if (sizeOf(found) !== undefined) continue
        const outcome = await claim(sha256, found, {
          sizeBytes: bytes.length,
          quotaBytes: blobQuotaBytes[kind],
          signal,
        })
        if (outcome === 'full') return false
        if (outcome === 'changed') continue
        await keys.blob(sha256).put(bytes, { signal })
        if ((await key.put(`${bytes.length}`, { onlyIf: key.holds('writing'), signal })).ok) break
      }
      return true
    },
    /** All entries of the index, by hash. */
    readIndex,
    /** Deletes a blob, unless its entry was written after `revision`. Returns whether it did. */
    async remove(sha256: string, revision: StoreRevision, signal?: AbortSignal): Promise<boolean> {
      const at = (revision: StoreRevision) => ({ onlyIf: { kind: 'revision', revision }, signal }) as const
      const blob = await kv.get(keyspace.blob(sha256), signal)
      const marked = await keys.blobIndex(sha256).put('deleting', at(revision))
      if (!marked.ok) return false
      if (blob !== undefined) await keys.blob(sha256).delete(at(blob.revision))
      return (await keys.blobIndex(sha256).delete(at(marked.value))).ok
    },
    /** `undefined` if the blob is missing, or is no revision. A revision never changes, so it is cached. */
    async readRevision(sha256: string, signal?: AbortSignal): Promise<Revision | undefined> {
      const cached = revisions.get(sha256)
      if (cached !== undefined) return cached
      const bytes = await read(sha256, signal)
      const decoded = bytes && decodeRevision(bytes)
      if (bytes === undefined || !decoded?.ok) return undefined
      cachedBytes += bytes.length
      if (cachedBytes > cachedBytesMax) {
        revisions.clear()
        cachedBytes = bytes.length
      }
      revisions.set(sha256, decoded.value)
      return decoded.value
    },
    /** `undefined` if the blob is missing, or is no manifest of a file set. */
    async readFileSet(sha256: string, signal?: AbortSignal): Promise<FileSet | undefined> {
      const bytes = await read(sha256, signal)
      const decoded = bytes && decodeFileSet(bytes)
      return decoded?.ok ? decoded.value : undefined
    },
  }
}

export type BlobStore = ReturnType<typeof createBlobStore>

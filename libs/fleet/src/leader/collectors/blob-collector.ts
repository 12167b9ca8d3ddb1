/** The leader deletes blobs that no revision in a history and no unit names. `registry/blobs.ts` has the protocol. */
import { isClusterError } from '@cluster/prelude'
import { readFleetSettings } from '@cluster/unit-file'
import { type BlobStore, fileSetsOf } from '../../registry/blobs.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { LeaderLoop } from '../context.ts'

/** The blobs of an `apply` that is under way are not named yet, so a blob must be unnamed and unwritten this long. */
const graceMs = 10 * 60_000
const checkEveryMs = 60_000

/** A round reads only the index, unless a manifest is new. */
export const collectBlobs: LeaderLoop = ({ keyspace, registry, events, clock, signal, reconcile }) => {
  const namedBlobs = createNamedBlobFinder(registry.blobs)
  /** When each unnamed blob was first seen. The ID includes its entry's revision, so a write starts the period again. */
  let seenAtMs = new Map<string, number>()
  const round = async (view: ClusterView): Promise<number> => {
    const before = seenAtMs
    seenAtMs = new Map()
    // An application that cannot be decoded may name any blob.
    if (view.problems.some(({ key }) => keyspace.parse(key).kind === 'application')) return checkEveryMs
    const index = await registry.blobs.readIndex(signal).catch((error: unknown) => {
      // A cluster without applications works with a user of etcd that has no right to `PREFIX-data`.
      if (view.records.application.size > 0 || !isClusterError(error, 'kv/refused')) throw error
    })
    if (index === undefined || index.size === 0) return checkEveryMs
    const named = await namedBlobs(view, signal)
    for (const [sha256, { revision }] of index) {
      if (named.has(sha256)) continue
      const id = `${sha256} ${revision}`
      const sinceMs = before.get(id) ?? clock.monotonicMs()
      seenAtMs.set(id, sinceMs)
      if (clock.monotonicMs() - sinceMs < graceMs) continue
      if (await registry.blobs.remove(sha256, revision, signal)) events.blobRemoved({ sha256 })
    }
    return checkEveryMs
  }
  return reconcile({ round })
}

type References = { readonly files: readonly string[]; readonly fileSets: Iterable<string> }

/** Follows applications and units to revisions, file sets and files. What a blob names is remembered while it is in use. */
function createNamedBlobFinder(blobs: BlobStore) {
  let known = new Map<string, References>()
  const hashesOf = (files: readonly { readonly sha256?: string | undefined }[]) =>
    files.flatMap((file) => file.sha256 ?? [])
  return async ({ records, units }: ClusterView, signal: AbortSignal): Promise<ReadonlySet<string>> => {
    const named = new Set<string>()
    const used = new Map<string, References>()
    const follow = async (sha256: string, read: () => Promise<References | undefined>): Promise<void> => {
      named.add(sha256)
      const references = used.has(sha256) ? undefined : (known.get(sha256) ?? (await read()))
      if (references === undefined) return
      used.set(sha256, references)
      for (const file of references.files) named.add(file)
      for (const fileSet of references.fileSets) await followFileSet(fileSet)
    }
    const followFileSet = (sha256: string) =>
      follow(sha256, async () => {
        const fileSet = await blobs.readFileSet(sha256, signal)
        return fileSet && { files: hashesOf(fileSet.files), fileSets: [] }
      })
    for (const { sha256 } of [...records.application.values()].flatMap(({ revisions }) => revisions)) {
      await follow(sha256, async () => {
        const revision = await blobs.readRevision(sha256, signal)
        return revision && { files: hashesOf(revision.sources), fileSets: fileSetsOf(revision) }
      })
    }
    // A unit can keep the text of a revision that has left the history.
    for (const { name, text, options } of units.values()) {
      const fileSet = text.includes('FileSet') ? readFleetSettings(name, options).fileSet : undefined
      if (fileSet !== undefined) await followFileSet(fileSet)
    }
    known = used
    return named
  }
}

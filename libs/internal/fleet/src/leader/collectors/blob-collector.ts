/**
 * The leader deletes blobs that no revision in a history and no unit names, and large files that no retained revision and
 * no unit names. `registry/blobs.ts` and `registry/large-files.ts` have the protocols.
 */
import { isClusterError } from '@cluster/prelude'
import type { FileEntry } from '@cluster/rollout'
import { isLargeFile, retainedRevisions } from '@cluster/rollout'
import { readFleetSettings } from '@cluster/unit-file/internal'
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
    if (index === undefined || index.size + view.records.largeFile.size === 0) return checkEveryMs
    const named = await namedBlobs(view, signal)
    const isPastGrace = (id: string): boolean => {
      const sinceMs = before.get(id) ?? clock.monotonicMs()
      seenAtMs.set(id, sinceMs)
      return clock.monotonicMs() - sinceMs >= graceMs
    }
    for (const [sha256, { revision }] of index) {
      if (named.blobs.has(sha256) || !isPastGrace(`${sha256} ${revision}`)) continue
      if (await registry.blobs.remove(sha256, revision, signal)) events.blobRemoved({ sha256 })
    }
    for (const [sha256, record] of view.records.largeFile) {
      if (named.largeFiles.has(sha256) || !isPastGrace(`large ${sha256} ${record.generation}`)) continue
      if (await registry.engine.keys.largeFile(sha256).swap(record, undefined, signal))
        events.largeFileRemoved({ sha256 })
    }
    return checkEveryMs
  }
  return reconcile({ round })
}

type References = { readonly files: readonly FileEntry[]; readonly fileSets: Iterable<string> }

/** Follows applications and units to revisions, file sets and files. What a blob names is remembered while it is in use. */
function createNamedBlobFinder(blobs: BlobStore) {
  let known = new Map<string, References>()
  return async ({ records, units }: ClusterView, signal: AbortSignal) => {
    const named = new Set<string>()
    const used = new Map<string, References>()
    const follow = async (sha256: string, read: () => Promise<References | undefined>): Promise<void> => {
      named.add(sha256)
      const references = used.has(sha256) ? undefined : (known.get(sha256) ?? (await read()))
      if (references === undefined) return
      used.set(sha256, references)
      for (const file of references.files) if (file.sha256 !== undefined && !isLargeFile(file)) named.add(file.sha256)
      for (const fileSet of references.fileSets) await followFileSet(fileSet)
    }
    const followFileSet = (sha256: string) =>
      follow(sha256, async () => {
        const fileSet = await blobs.readFileSet(sha256, signal)
        return fileSet && { files: fileSet.files, fileSets: [] }
      })
    const followRevision = ({ sha256 }: { readonly sha256: string }) =>
      follow(sha256, async () => {
        const revision = await blobs.readRevision(sha256, signal)
        return revision && { files: revision.sources, fileSets: fileSetsOf(revision) }
      })
    const applications = [...records.application.values()]
    for (const record of applications.flatMap(retainedRevisions)) await followRevision(record)
    // A unit can keep the text of a revision that has left the history.
    for (const { name, text, options } of units.values()) {
      const fileSet = text.includes('FileSet') ? readFleetSettings(name, options).fileSet : undefined
      if (fileSet !== undefined) await followFileSet(fileSet)
    }
    const largeFiles = [...used.values()].flatMap(({ files }) => files.filter(isLargeFile).map(({ sha256 }) => sha256))
    for (const record of applications.flatMap(({ revisions }) => revisions)) await followRevision(record)
    known = used
    return { blobs: named, largeFiles: new Set(largeFiles) }
  }
}

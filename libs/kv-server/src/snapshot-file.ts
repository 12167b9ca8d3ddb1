/**
 * The file that `etcdctl snapshot save` writes: a backend of etcd, with a SHA-256 at its end, so that etcd's own tools can
 * verify and restore it. Format: docs/formats/saved-snapshot.md.
 */
import { createHash } from 'node:crypto'
import { assert } from '@cluster/prelude'
import { createV3AuthReader, withoutTokenKey } from './auth/v3-state.ts'
import { toEtcdBuckets } from './etcd-files/backend.ts'
import { type BucketEntries, encodeBoltPages, measureBoltFile } from './etcd-files/bolt-writer.ts'
import { toOwnBuckets } from './etcd-files/own-buckets.ts'
import type { StoresAtEntry } from './replica/stores.ts'

/** A piece of the file, and the number of bytes between it and the digest, which is the last piece. */
export type SnapshotChunk = { readonly bytes: Buffer; readonly remainingBytes: number }

/** Making a chunk of this size takes a few milliseconds. */
const chunkBytes = 256 * 1024
const noChunk: SnapshotChunk = { bytes: Buffer.of(), remainingBytes: 0 }

/**
 * Yields the file with the state as of the first `next`; commands may be applied meanwhile. The first chunks are empty,
 * while the file is measured, so that the caller can let other work run.
 *
 * @param content `v3` leaves out what only kvd reads
 */
export function* encodeSnapshotFile(
  { store, mvcc, index, term }: StoresAtEntry,
  content: 'all' | 'v3' = 'all',
): Generator<SnapshotChunk, void> {
  const [history, measuredTree, sentTree] = [
    mvcc.pinHistory(),
    store.snapshot(withoutTokenKey),
    store.snapshot(withoutTokenKey),
  ]
  try {
    const [summary, auth] = [{ revision: mvcc.revision, keys: mvcc.stats.keys }, createV3AuthReader(store)()]
    const bucketsWith = (tree: typeof sentTree): BucketEntries => ({
      ...toEtcdBuckets({ history, auth, index, term }),
      ...(content === 'all' && toOwnBuckets(summary, tree)),
    })
    while (history.prepare() === 'more') yield noChunk
    const { metaPages, sizeBytes } = yield* measure(bucketsWith(measuredTree))
    const hash = createHash('sha256')
    let remainingBytes = sizeBytes
    for (const bytes of joinPages(metaPages, encodeBoltPages(bucketsWith(sentTree)))) {
      hash.update(bytes)
      remainingBytes -= bytes.length
      yield { bytes, remainingBytes }
    }
    assert(remainingBytes === 0, 'both passes over a snapshot see the same state')
    yield { bytes: hash.digest(), remainingBytes }
  } finally {
    for (const view of [history, measuredTree, sentTree]) view.close()
  }
}

function* measure(buckets: BucketEntries) {
  const sizes = measureBoltFile(buckets)
  let [sizeBytes, pauseAtBytes] = [0, chunkBytes]
  for (let step = sizes.next(); ; step = sizes.next()) {
    if (step.done === true) return { metaPages: step.value, sizeBytes: sizeBytes + step.value.length }
    sizeBytes += step.value
    if (sizeBytes < pauseAtBytes) continue
    pauseAtBytes = sizeBytes + chunkBytes
    yield noChunk
  }
}

function* joinPages(first: Buffer, rest: Iterable<Buffer>): Generator<Buffer, void> {
  let [pages, sizeBytes] = [[first], first.length]
  for (const page of rest) {
    if (sizeBytes >= chunkBytes) {
      yield Buffer.concat(pages)
      ;[pages, sizeBytes] = [[], 0]
    }
    pages.push(page)
    sizeBytes += page.length
  }
  yield Buffer.concat(pages)
}

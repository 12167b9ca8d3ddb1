/**
 * The buckets that a snapshot of kvd has beyond etcd's: a summary and the v2 tree. etcd ignores them
 * and keeps them, so they count only in a file that no etcd has served from.
 *
 * @see docs/formats/saved-snapshot.md
 */
import { createSnapshotRestorer, type SnapshotChunkIterator, type Store } from '@cluster/kv-store'
import * as v from 'valibot'
import { damagedBackup } from '../input-file.ts'
import { bigEndian } from './bolt-keys.ts'
import type { BoltBuckets, BoltEntry } from './bolt-reader.ts'
import type { BucketEntries } from './bolt-writer.ts'

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const summarySchema = v.pipe(v.string(), v.parseJson(), v.object({ revision: count, keys: count }))

/** The revision and the number of keys of the v3 API, which are otherwise known only once the whole file is loaded. */
export type SnapshotSummary = v.InferOutput<typeof summarySchema>

export const toOwnBuckets = (summary: SnapshotSummary, tree: SnapshotChunkIterator): BucketEntries => ({
  kvd: [{ key: Buffer.from('summary'), value: Buffer.from(JSON.stringify(summary)) }],
  kvd_v2: toPartEntries(tree),
})

function* toPartEntries(tree: SnapshotChunkIterator) {
  // Each part is copied, because the next one reuses its buffer.
  for (let [number, part] = [0, tree.next()]; part !== undefined; [number, part] = [number + 1, tree.next()])
    yield { key: bigEndian(number), value: Buffer.from(part) }
}

/** An etcd records its version in the bucket `cluster` at its first start. */
function readOwnBucket(buckets: BoltBuckets, name: string): Iterable<BoltEntry> {
  const [served] = buckets('cluster')
  return served === undefined ? buckets(name) : []
}

/** Undefined for a file of etcd. @throws KvServerError `kv-server/damaged-backup` */
export function readSummary(path: string, buckets: BoltBuckets): SnapshotSummary | undefined {
  const [entry] = readOwnBucket(buckets, 'kvd')
  const parsed = entry && v.safeParse(summarySchema, entry.value.toString())
  if (parsed?.success === false) throw damagedBackup(path, 'its summary is invalid')
  return parsed?.output
}

/** Undefined for a file of etcd. @throws KvStoreError */
export function readTree(buckets: BoltBuckets): Store | undefined {
  let restorer: ReturnType<typeof createSnapshotRestorer> | undefined
  for (const { value } of readOwnBucket(buckets, 'kvd_v2')) {
    restorer ??= createSnapshotRestorer()
    restorer.add(value)
  }
  return restorer?.finish()
}

/**
 * Reads a backup in any of its forms, and writes one that etcd restores. Files are read and written in pieces; only the
 * store itself is in memory, as it is in a member.
 */
import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs'
import { createStore } from '@cluster/kv-store'
import { KvServerError } from './errors.ts'
import { readEtcdBackend } from './etcd-files/backend.ts'
import { isBoltFile, openBoltBuckets } from './etcd-files/bolt-reader.ts'
import { joinEtcdStores } from './etcd-files/directory.ts'
import { readSummary, readTree } from './etcd-files/own-buckets.ts'
import { damagedBackup, digestBytes, digestOf, type InputFile, openInputFile, verifyDigest } from './input-file.ts'
import type { StoresAtEntry } from './replica/stores.ts'
import { encodeSnapshotFile } from './snapshot-file.ts'

/** A verified snapshot of kvd or of etcd. */
export type Snapshot = {
  /** The SHA-256 of the file, without the checksum at its end. */
  readonly digest: Buffer
  readonly sizeBytes: number
  readonly revision: number
  /** The number of v3 keys. */
  readonly keys: number
  /** Returns the content. Call it once, while the file is open. @throws KvServerError, KvStoreError */
  readonly load: () => StoresAtEntry
}

/**
 * Verifies a file that `snapshot save` has written, from kvd or from etcd 3.4 or 3.5. Dispose of the result.
 *
 * @param options `allowsMissingDigest` accepts the file `member/snap/db` of an etcd, which has no checksum
 * @throws KvServerError `kv-server/damaged-backup`, `kv-server/unknown-snapshot`; the errors of `open` and `read`
 */
export function openSnapshot(path: string, options: SnapshotOptions = {}): Snapshot & Disposable {
  const file = openInputFile(path)
  try {
    return { ...readSnapshot(file, options), [Symbol.dispose]: file[Symbol.dispose] }
  } catch (error) {
    file[Symbol.dispose]()
    throw error
  }
}

/** Whether a file begins like a snapshot of kvd or of etcd 3. @throws the errors of `open` and `read` */
export function isSnapshot(path: string): boolean {
  using file = openInputFile(path)
  return isBoltFile(file)
}

/** The size of a snapshot is a multiple of this, plus the digest. */
const snapshotBlockBytes = 512

type SnapshotOptions = { readonly allowsMissingDigest?: boolean }

/** Like `openSnapshot`, for a file that is open. */
export function readSnapshot(file: InputFile, { allowsMissingDigest = false }: SnapshotOptions = {}): Snapshot {
  const { path, sizeBytes } = file
  if (!isBoltFile(file)) {
    const hint = 'name a file that "snapshot save" has written'
    throw new KvServerError('kv-server/unknown-snapshot', `${path} is not a snapshot of kvd or etcd`, { hint })
  }
  const hasDigest = sizeBytes % snapshotBlockBytes === digestBytes
  if (!hasDigest && !allowsMissingDigest) {
    const hint =
      'use another copy; if this is the file member/snap/db of an etcd, use "kvctl v3 snapshot restore --skip-hash-check"'
    throw damagedBackup(path, 'it does not end with a checksum', hint)
  }
  const digest = hasDigest ? verifyDigest(file) : digestOf(file, sizeBytes)
  const buckets = openBoltBuckets(file)
  const load = (): StoresAtEntry =>
    joinEtcdStores({ store: readTree(buckets) ?? createStore(), index: 0, term: 0 }, readEtcdBackend(file))
  const summary = hasDigest ? readSummary(path, buckets) : undefined
  if (summary !== undefined) return { ...summary, digest, sizeBytes, load }
  const stores = load()
  return { digest, sizeBytes, revision: stores.mvcc.revision, keys: stores.mvcc.stats.keys, load: () => stores }
}

/**
 * Writes the v3 history, leases, users and roles as a snapshot of etcd, and flushes it. Only its owner can read the file.
 * A failure leaves a part of it, so give it a temporary name.
 *
 * @throws the errors of `open` and `write`, also if the file exists
 */
export function writeEtcdSnapshot(path: string, stores: StoresAtEntry): void {
  const descriptor = openSync(path, 'wx', 0o600)
  try {
    for (const { bytes } of encodeSnapshotFile(stores, 'v3')) writeFileSync(descriptor, bytes)
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

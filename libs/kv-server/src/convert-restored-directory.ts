/**
 * Converts a data directory that `etcdutl snapshot restore` has written, in place, so that the restore procedures of etcd's
 * users work with kvd. A directory on which an etcd has run is refused: its members may differ in their last writes, or
 * still run as a cluster of etcd.
 */
import { createHash } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { flushDirectory } from '@cluster/fs'
import { hasRaftLog } from './discovery/cluster-files.ts'
import { KvServerError } from './errors.ts'
import { readRestoredEtcdMember } from './etcd-files/directory.ts'
import { snapshotParts } from './replica/store-machine.ts'
import type { Stores } from './replica/stores.ts'
import { writeStoreDirectory } from './restore.ts'

/**
 * Call it if the directory has `member/wal`. After a crash, call it again.
 *
 * @returns where etcd's files now are; they are no longer needed
 * @throws KvServerError `kv-server/data-directory`, `kv-server/damaged-backup`; WalError
 */
export async function convertRestoredDirectory(directory: string, nowMs: number): Promise<string> {
  const [partial, original] = [join(directory, 'converting'), join(directory, 'member.converted')]
  const isResumed = existsSync(partial)
  if (hasRaftLog(directory) && !isResumed) {
    throw new KvServerError('kv-server/data-directory', `${directory} has the data of both a kvd and an etcd`, {
      hint: 'to use the restored snapshot in member, move all other files out of it; to keep the data of kvd, move member out',
    })
  }
  const restored = readRestoredEtcdMember(directory)
  if (restored === undefined) {
    throw new KvServerError('kv-server/data-directory', `${directory} is the data directory of an etcd`, {
      hint: `convert it for kvd: kvctl import --data-dir ${directory} --to NEW-DIRECTORY`,
    })
  }
  if (!hasRaftLog(directory)) {
    const { load, clusterId: clusterToken, peerUrls, founders } = restored
    const stores = load()
    const member = { clusterToken, peerUrls, founders, snapshotId: identify(stores) }
    if (isResumed) for (const path of [join(directory, 'snapshots'), partial]) rmSync(path, recursive)
    await writeStoreDirectory(partial, stores, nowMs, member)
    // The log moves last, because it makes the directory one of kvd.
    for (const name of ['snapshots', 'log']) await moveDurably(join(partial, name), join(directory, name))
  }
  rmSync(original, recursive)
  await moveDurably(join(directory, 'member'), original)
  rmSync(partial, recursive)
  return original
}

const recursive = { recursive: true, force: true }

/** The files of two members differ even if they have restored the same snapshot, so their content is hashed. */
function identify(stores: Stores): string {
  const hash = createHash('sha256')
  for (const part of snapshotParts(stores)) hash.update(part)
  return hash.digest().readBigUInt64BE().toString(16)
}

async function moveDurably(from: string, to: string): Promise<void> {
  await rename(from, to)
  await flushDirectory(dirname(to))
}

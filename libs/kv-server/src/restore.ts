/**
 * Writes a data directory from the content of another store: keys with their indexes and TTLs, users, roles, the auth
 * flag and all of v3. The membership and the key for tokens are not copied, so the directory starts a new cluster.
 */
import { createHash, type Hash, randomBytes } from 'node:crypto'
import { snapshotVersion } from '@cluster/kv-store'
import {
  encodeInitialMembers,
  encodeSnapshotMetadata,
  initialConfiguration,
  randomLogIncarnationId,
} from '@cluster/replica/internal'
import { type Log, type LogIdentity, openLog, openSnapshots, type Snapshots } from '@cluster/wal'
import { deriveInitialMembers, deriveMemberAndClusterId, type MemberSettings } from './bootstrap.ts'
import type { StoreDump } from './dump.ts'
import { KvServerError } from './errors.ts'
import { deriveClusterId } from './membership.ts'
import { createMembershipStore } from './replica/membership-store.ts'
import { backupParts, createStoresRestorer } from './replica/store-machine.ts'
import type { StoresAtEntry } from './replica/stores.ts'

/** The newest `version` of a dump that `restoreStoreDirectory` reads. */
export const dumpVersionMax: number = snapshotVersion

/** One of the members that restore the same snapshot, each into its own directory. */
export type RestoredMember = Pick<MemberSettings, 'peerUrls' | 'clusterToken' | 'founders'> & {
  /**
   * Identifies the snapshot, in at most 16 hex digits. It is part of the cluster ID, so that a member of the old cluster,
   * or one that has restored another snapshot, is refused.
   */
  readonly snapshotId: string
}

/** Writes what `dump` of an open store has given. See {@link writeStoreDirectory}. */
export async function restoreStoreDirectory(
  directory: string,
  { index, term, parts }: Omit<StoreDump, 'parts'> & { readonly parts: StoreDump['parts'] | AsyncIterable<Uint8Array> },
  nowMs: number,
): Promise<void> {
  const restorer = createStoresRestorer()
  for await (const part of parts) restorer.add(part)
  await writeStoreDirectory(directory, { ...restorer.finish(), index, term }, nowMs)
}

/**
 * Writes both stores into a new directory, flushes it, and reads it back. A failure leaves a part of it,
 * so give it a temporary name.
 *
 * @param member if absent, the directory has random IDs, and its only member registers itself at its first start
 * @throws WalError
 */
export function writeStoreDirectory(
  directory: string,
  stores: StoresAtEntry,
  nowMs: number,
  member?: RestoredMember,
): Promise<void> {
  const files: StoreFiles = {
    openLog: (ids) => openLog({ directory, identity: { ...ids, extra: randomLogIncarnationId() } }).log,
    openSnapshots: () => openSnapshots({ directory }),
  }
  return writeStoreFiles(files, stores, nowMs, member)
}

/** The files of a new data directory. */
export type StoreFiles = {
  readonly openLog: (ids: Omit<LogIdentity, 'extra'>) => Log
  readonly openSnapshots: () => Snapshots
}

/** Like {@link writeStoreDirectory}, on any disk. */
export async function writeStoreFiles(
  files: StoreFiles,
  { store, mvcc, index, term }: StoresAtEntry,
  nowMs: number,
  member?: RestoredMember,
): Promise<void> {
  for (const name of store.childrenOf('/0') ?? []) {
    const path = `/0/${name}`
    // Not this machine's time: all members must get the same state.
    store.apply({ kind: 'delete', path, isDirectory: true, isRecursive: true }, { index, timeMs: 0 })
  }
  const founders = member === undefined ? [] : deriveInitialMembers(member)
  createMembershipStore(store).found(founders)
  const ids = member === undefined ? randomClusterAndMemberIds() : restoredIds(member)
  const configuration = initialConfiguration(encodeInitialMembers(founders), ids.memberId)
  const log = files.openLog(ids)
  await runThenCloseWal(log, async () => {
    const at = { index, term }
    const [snapshots, written] = [files.openSnapshots(), createHash('sha256')]
    const writer = await snapshots.create(at)
    const write = (part: Uint8Array) => writer.write(hashPart(written, part))
    await write(encodeSnapshotMetadata({ formatVersion: 1, ...at, timeMs: nowMs, configuration, incarnation: null }))
    for (const part of backupParts({ store, mvcc })) await write(part)
    await writer.commit()
    const read = createHash('sha256')
    for await (const part of snapshots.read(at)) hashPart(read, part)
    if (!read.digest().equals(written.digest()))
      throw new KvServerError(
        'kv-server/data-directory',
        'the new data directory does not read back as it was written',
        { hint: 'check its disk' },
      )
    log.release(at, index)
    log.append({ entries: [], hardState: { term, votedFor: undefined, commit: index } })
    log.sync()
  })
}

/** The length counts, because the store can only read a part that has stayed in one piece. */
function hashPart(hash: Hash, part: Uint8Array): Uint8Array {
  hash.update(`${part.length} `).update(part)
  return part
}

function restoredIds(member: RestoredMember) {
  const { memberId, clusterId } = deriveMemberAndClusterId(member)
  return { memberId, clusterId: deriveClusterId([clusterId, member.snapshotId]) }
}

/** Generates random, non-zero cluster and member IDs, as hex without leading zeros. */
export const randomClusterAndMemberIds = () => ({ clusterId: newId(), memberId: newId() })

const newId = (): string => (randomBytes(8).readBigUInt64BE() | 1n).toString(16)

/** Runs `work`, then closes the log. If both fail, the error of `work` is thrown. */
export async function runThenCloseWal<T>(log: Log, work: () => Promise<T>): Promise<T> {
  const result = await work().catch((error: unknown) => {
    try {
      log.close()
    } catch {
      // Closing a log also fails after a write has failed; keep the first error.
    }
    throw error
  })
  log.close()
  return result
}

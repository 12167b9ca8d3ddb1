/** A data directory that an operator can unmount, copy or back up. */
import type { StoresAtEntry } from '@cluster/kv-server/internal'
import { type RestoredMember, type StoreFiles, writeStoreFiles } from '@cluster/kv-server/internal'
import type { PeerLogLossDetector } from '@cluster/replica/internal'
import type { SimulationEnvironment } from '@cluster/testing/internal/sim'
import { createMemoryDisk, type MemoryDisk } from '@cluster/testing/memory-disk'
import { type LogIdentity, openLog, openSnapshots, toAsyncDisk } from '@cluster/wal'
import type { History } from './history.ts'

export const directory = '/data/store'

export type Volume = {
  disk: MemoryDisk
  history: History
  /** The highest store index that a member has served from this volume. A forced cluster must not lose it. */
  storeIndex: number
  /** Likewise, the v3 revision. */
  revision: number
  /** An old copy may receive entries until it is refused, and has forgotten too much for Raft's invariants to hold. */
  readonly isOutdated?: boolean
  /** The content of the `.peers` file, which the real transport keeps outside the log's `Disk`. */
  peerLogs: { readonly owner: string; readonly all: PeerLogLossDetector['all'] } | undefined
}

export const emptyVolume = (history: History): Volume => ({
  disk: createMemoryDisk(['/data']),
  history,
  storeIndex: 0,
  revision: 1,
  peerLogs: undefined,
})

export const copyOf = (volume: Volume): Volume => ({ ...volume, disk: volume.disk.fork() })

export const randomHex = ({ random }: SimulationEnvironment): string =>
  (2 ** 32 + Math.floor(random.next() * 2 ** 32)).toString(16)

/** @param identity used if the disk has no log yet */
export const openLogOn = (
  disk: MemoryDisk,
  world: SimulationEnvironment,
  identity: LogIdentity,
  monotonicMs = () => 0,
) =>
  openLog({
    disk,
    directory,
    identity,
    segmentSizeBytes: 16 * 1024,
    randomBytes: (count) => Uint8Array.from({ length: count }, () => Math.floor(world.random.next() * 256)),
    monotonicMs,
  })

/** The same copy as `kvctl backup` makes: the newest snapshot and all later entries, as committed, under new IDs. */
export async function backupOf(source: Volume, world: SimulationEnvironment): Promise<Volume> {
  const from = source.disk.fork()
  const backup = { ...emptyVolume(source.history), storeIndex: source.storeIndex, revision: source.revision }
  const ids = { clusterId: randomHex(world), memberId: randomHex(world), extra: '' }
  const { identity, hardState, snapshot, entries } = openLogOn(from, world, ids).recovered
  const { log } = openLogOn(backup.disk, world, { ...ids, extra: identity.extra })
  if (snapshot !== undefined) {
    const writer = await openSnapshots({ disk: toAsyncDisk(backup.disk), directory }).create(snapshot)
    for await (const part of openSnapshots({ disk: toAsyncDisk(from), directory }).read(snapshot))
      await writer.write(part)
    await writer.commit()
    log.release(snapshot, snapshot.index)
  }
  const all = [...entries]
  const commit = all.at(-1)?.index ?? snapshot?.index ?? 0
  log.append({ entries: all, hardState: { term: hardState.term, votedFor: undefined, commit } })
  log.close()
  return backup
}

/** Writes a saved snapshot to an empty volume, with the code of `kvctl v3 snapshot restore`. */
export function restoreOnto(
  { disk }: Volume,
  world: SimulationEnvironment,
  {
    stores,
    nowMs,
    member,
  }: { readonly stores: StoresAtEntry; readonly nowMs: number; readonly member: RestoredMember },
): Promise<void> {
  const files: StoreFiles = {
    openLog: (ids) => openLogOn(disk, world, { ...ids, extra: randomHex(world) }).log,
    openSnapshots: () => openSnapshots({ disk: toAsyncDisk(disk), directory }),
  }
  return writeStoreFiles(files, stores, nowMs, member)
}

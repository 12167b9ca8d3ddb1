/**
 * Writes an etcd's tree as a kvd data directory: keys with their indexes and TTLs, users, roles and the auth flag. The
 * membership is not copied, so the directory starts a new cluster.
 */
import { encodeSnapshotMetadata, randomLogIncarnationId } from '@cluster/replica/formats'
import { openLog, openSnapshots } from '@cluster/wal'
import { createDataDirectory, randomClusterAndMemberIds, runThenCloseWal } from './create-data-directory.ts'
import type { ImportedEtcdStore } from './etcd-directory.ts'

/** Writes the imported etcd tree as a new kvd data directory. @throws KvctlError as `createDataDirectory` */
export async function writeDataDirectory(
  to: string,
  { store, index, term }: ImportedEtcdStore,
  nowMs: number,
): Promise<void> {
  for (const name of store.childrenOf('/0') ?? []) {
    const path = `/0/${name}`
    store.apply({ kind: 'delete', path, isDirectory: true, isRecursive: true }, { index, timeMs: nowMs })
  }
  await createDataDirectory(to, async (aside) => {
    const { log } = openLog({
      directory: aside,
      identity: { ...randomClusterAndMemberIds(), extra: randomLogIncarnationId() },
    })
    await runThenCloseWal(log, async () => {
      const at = { index, term }
      const writer = await openSnapshots({ directory: aside }).create(at)
      await writer.write(encodeSnapshotMetadata({ formatVersion: 1, ...at, timeMs: nowMs, incarnation: null }))
      const parts = store.snapshot()
      for (let part = parts.next(); part !== undefined; part = parts.next()) await writer.write(part)
      await writer.commit()
      log.release(at, index)
      log.append({ entries: [], hardState: { term, votedFor: undefined, commit: index } })
      log.sync()
    })
  })
}

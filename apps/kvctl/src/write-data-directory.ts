/**
 * Writes an etcd's tree as a kvd data directory: keys with their indexes and TTLs, users, roles and the auth flag. The
 * membership is not copied, so the directory starts a new cluster.
 */
import { encodeSnapshotHead, newLogIncarnation } from '@cluster/replica/formats'
import { openLog, openSnapshots } from '@cluster/wal'
import type { EtcdStore } from './etcd-directory.ts'
import { makeDirectory, newIdentity, withLog } from './make-directory.ts'

/** @throws KvctlError as `makeDirectory` */
export async function writeDataDirectory(to: string, { store, index, term }: EtcdStore, nowMs: number): Promise<void> {
  for (const name of store.childrenOf('/0') ?? []) {
    const path = `/0/${name}`
    store.apply({ kind: 'delete', path, isDirectory: true, isRecursive: true }, { index, timeMs: nowMs })
  }
  await makeDirectory(to, async (aside) => {
    const { log } = openLog({ directory: aside, identity: { ...newIdentity(), extra: newLogIncarnation() } })
    await withLog(log, async () => {
      const at = { index, term }
      const writer = await openSnapshots({ directory: aside }).create(at)
      await writer.write(encodeSnapshotHead({ formatVersion: 1, ...at, timeMs: nowMs, incarnation: null }))
      const parts = store.snapshot()
      for (let part = parts.next(); part !== undefined; part = parts.next()) await writer.write(part)
      await writer.commit()
      log.release(at, index)
      log.append({ entries: [], hardState: { term, votedFor: undefined, commit: index } })
      log.sync()
    })
  })
}

/** The data directory that a restore writes. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { decodeSnapshotMetadata } from '@cluster/replica/internal'
import { createMemoryDisk } from '@cluster/testing/memory-disk'
import { inspectLog, openLog, openSnapshots, toAsyncDisk } from '@cluster/wal'
import { expect, it, onTestFinished } from 'vitest'
import { createV3AuthReader } from '../src/auth/v3-state.ts'
import { deriveMemberAndClusterId } from '../src/bootstrap.ts'
import { readSnapshot, type StoresAtEntry, writeEtcdSnapshot } from '../src/internal.ts'
import { addMemberCommand, readMembers, readRemovedMembers, tombstoneMemberCommand } from '../src/membership.ts'
import { createStoresRestorer } from '../src/replica/store-machine.ts'
import { type RestoredMember, type StoreFiles, writeStoreFiles } from '../src/restore.ts'
import { etcdSnapshot } from './etcd-fixture.ts'
import { memoryFile } from './memory-file.ts'

const founders = [['http://a:2380'], ['http://b:2380']] as const
const member: RestoredMember = { peerUrls: founders[0], founders, clusterToken: 'token', snapshotId: '1' }

function createStores(): StoresAtEntry {
  const stores = readSnapshot(memoryFile(etcdSnapshot)).load()
  for (const command of [addMemberCommand('a1', ['http://old:2380']), tombstoneMemberCommand('b2')])
    stores.store.apply(command, { index: 40, timeMs: 0 })
  return { ...stores, index: 40, term: 3 }
}

async function restore(restored: RestoredMember | undefined, nowMs = 0) {
  const [disk, directory] = [createMemoryDisk(['/data']), '/data/store']
  const files: StoreFiles = {
    openLog: (ids) => openLog({ disk, directory, identity: { ...ids, extra: '' }, segmentSizeBytes: 16 * 1024 }).log,
    openSnapshots: () => openSnapshots({ disk: toAsyncDisk(disk), directory }),
  }
  await writeStoreFiles(files, createStores(), nowMs, restored)
  const { identity = expect.fail(), ...log } = inspectLog(disk, directory)
  const parts: Buffer[] = []
  for await (const part of files.openSnapshots().read(log.snapshots[0] ?? expect.fail())) parts.push(Buffer.from(part))
  const [head = expect.fail(), ...state] = parts
  const restorer = createStoresRestorer()
  for (const part of state) restorer.add(part)
  return { ...identity, ...restorer.finish(), log, head: decodeSnapshotMetadata(head), state: Buffer.concat(state) }
}

it('continues from the entry of the backup, with its v3 state and only the new members', async () => {
  const { log, head, store, mvcc, memberId } = await restore(member, 5000)
  expect(log).toMatchObject({ hardState: { term: 3, commit: 40 }, lastIndex: 40, findings: [] })
  expect(head).toMatchObject({ index: 40, term: 3, timeMs: 5000, incarnation: null })
  const members = readMembers(store)
  expect(members.map(({ peerUrls }) => peerUrls).sort()).toEqual(founders)
  for (const { id } of members) expect(JSON.stringify(head.configuration)).toContain(id)
  expect([readRemovedMembers(store), members.find(({ id }) => id === memberId)?.peerUrls]).toEqual([[], founders[0]])
  const before = createStores()
  const bytesOf = (parts: Iterable<Uint8Array>) => Array.from(parts, (part) => Buffer.from(part).toString('hex'))
  expect(bytesOf(mvcc.snapshot())).toEqual(bytesOf(before.mvcc.snapshot()))
  expect(createV3AuthReader(store)()).toEqual(createV3AuthReader(before.store)())
})

it('gives members one state and cluster ID, which no other snapshot, token or new cluster has', async () => {
  const [one, peer] = [await restore(member), await restore({ ...member, peerUrls: founders[1] }, 9000)]
  expect([peer.clusterId, peer.state.equals(one.state)]).toEqual([one.clusterId, true])
  const others = [{ ...member, snapshotId: '2' }, { ...member, clusterToken: 'other' }, undefined, undefined]
  const clusters = [
    one,
    deriveMemberAndClusterId(member),
    ...(await Promise.all(others.map((other) => restore(other)))),
  ]
  expect(new Set(clusters.map(({ clusterId }) => clusterId)).size).toBe(6)
})

it('an export is readable only by its owner, and replaces no file', () => {
  const folder = mkdtempSync(join(tmpdir(), 'restore-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'exported.db')
  writeEtcdSnapshot(path, createStores())
  expect([statSync(path).mode & 0o777, readdirSync(folder)]).toEqual([0o600, ['exported.db']])
  expect(() => writeEtcdSnapshot(path, createStores())).toThrow('EEXIST')
})

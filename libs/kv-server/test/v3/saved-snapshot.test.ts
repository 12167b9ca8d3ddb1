/** The file of `snapshot save`. The simulator restores clusters from it (tools/simulate, scenario `saved-snapshot`). */
import { expect, it } from 'vitest'
import { readSnapshot } from '../../src/backups.ts'
import { readEtcdBackend } from '../../src/etcd-files/backend.ts'
import { setCommand } from '../../src/replica/commands.ts'
import { memoryFile } from '../memory-file.ts'
import { bytes, open } from './open-api.ts'

const read = (file: Buffer) => readSnapshot(memoryFile(file))

it('a saved snapshot has both stores as of its start, also if they are compacted meanwhile', async () => {
  const { api, replica, store, put } = open()
  replica.propose(setCommand('/1/v2', 'x'), () => undefined)
  await api.leaseGrant({ id: 7n, ttl: 60 })
  await api.put({ key: bytes('leased'), lease: 7n })
  for (let index = 0; index < 6; index += 1) put('a', 200_000)
  const [versions, { appliedIndex }] = [Array.from(store.versions(), (one) => Buffer.from(one)), replica]
  const blobs: Uint8Array[] = []
  for await (const { blob } of await api.snapshot()) {
    blobs.push(blob)
    const { header } = await api.put({ key: bytes('a') })
    await api.compact({ revision: header?.revision })
    store.reclaim()
  }
  const { store: tree, mvcc, index } = read(Buffer.concat(blobs)).load()
  expect([tree.valueOf('/1/v2'), index, [...(mvcc.leases.get(7n)?.keys ?? [])]]).toEqual([
    'x',
    appliedIndex,
    ['leased'],
  ])
  expect(Buffer.concat([...mvcc.versions()]).equals(Buffer.concat(versions))).toBe(true)
})

it("a saved snapshot has the exact bytes of a permission in etcd's buckets, also if they are not ASCII", async () => {
  const { api } = open()
  const [key, rangeEnd] = ['/\x80', '/\x81']
  await api.roleAdd({ name: 'r' })
  await api.roleGrantPermission({ name: 'r', perm: { permType: 'WRITE', key: bytes(key), rangeEnd: bytes(rangeEnd) } })
  const blobs: Uint8Array[] = []
  for await (const { blob } of await api.snapshot()) blobs.push(blob)
  // `readSnapshot` would take the roles from kvd's own buckets, which etcd ignores.
  const { auth } = readEtcdBackend(memoryFile(Buffer.concat(blobs)))
  expect(auth.roles.get('r')).toEqual([{ permType: 'WRITE', key, rangeEnd }])
})

it('a file that is no snapshot is refused', () =>
  expect(() => read(Buffer.alloc(8192, 1))).toThrow('is not a snapshot of kvd or etcd'))

/** Snapshots and data directories of etcd. tools/conformance checks the same against the real program. */
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { decodeKeyValue } from '@cluster/kv-store/v3'
import fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createV3AuthReader } from '../src/auth/v3-state.ts'
import { openSnapshot, readEtcdDirectory, readSnapshot, type StoresAtEntry, writeEtcdSnapshot } from '../src/backups.ts'
import { openBoltBuckets } from '../src/etcd-files/bolt-reader.ts'
import { writeBoltFile } from '../src/etcd-files/bolt-writer.ts'
import { openInputFile } from '../src/input-file.ts'
import { snapshotParts } from '../src/replica/store-machine.ts'
import { etcdFiles, etcdSnapshot } from './etcd-fixture.ts'
import { memoryFile } from './memory-file.ts'

function layDownFiles(): string {
  const folder = mkdtempSync(join(tmpdir(), 'backups-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const [path, bytes] of etcdFiles) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), bytes)
  }
  return folder
}

function summarize({ store, mvcc }: StoresAtEntry) {
  const { tokenKey, users, roles } = createV3AuthReader(store)()
  return {
    revisions: [mvcc.compactRevision, mvcc.revision],
    versions: Array.from(mvcc.versions(), (encoded) => {
      const { key, value, createRevision, modRevision, version } = decodeKeyValue(encoded)
      return `${modRevision}: ${key}=${Buffer.from(value)} ${createRevision} ${version}`
    }),
    leases: Array.from(mvcc.leases.values(), ({ id, ttlSeconds, keys }) => `${id} ${ttlSeconds} ${[...keys]}`),
    isAuthEnabled: tokenKey !== undefined,
    users: Array.from(users, ([name, { hash, roles }]) => `${name} ${hash?.slice(0, 7)} ${roles}`),
    roles: Object.fromEntries(roles),
  }
}

const saved = {
  revisions: [4, 7],
  versions: ['3: b=1 3 1', '4: a=2 2 2', '5: b= 0 0', '6: c=1 6 1', '7: a=3 2 3'],
  leases: ['7 3000 c'],
  isAuthEnabled: true,
  users: ['ann $2a$10$ reader', 'root $2a$10$ root'],
  roles: { reader: [{ permType: 'READ', key: 'a', rangeEnd: 'c' }] },
}
const load = (bytes: Buffer, options = {}): StoresAtEntry => readSnapshot(memoryFile(bytes), options).load()

describe('a snapshot of etcd', () => {
  it('is read with its history, leases, users and roles', () => expect(summarize(load(etcdSnapshot))).toEqual(saved))

  it('gives every member the same state', () => {
    const stateOf = () => Array.from(snapshotParts(load(etcdSnapshot)), (part) => Buffer.from(part).toString('hex'))
    expect(stateOf()).toEqual(stateOf())
  })

  it('is written again with the same content', () => {
    const path = join(layDownFiles(), 'exported.db')
    writeEtcdSnapshot(path, load(etcdSnapshot))
    using exported = openSnapshot(path)
    expect(summarize(exported.load())).toEqual(saved)
  })

  it('is refused if any byte has changed, or if it is cut off anywhere', () => {
    for (let at = 0; at < etcdSnapshot.length; at += 32) {
      const changed = Buffer.from(etcdSnapshot).fill(etcdSnapshot.readUInt8(at) ^ 1, at, at + 1)
      for (const bytes of [changed, etcdSnapshot.subarray(0, at)])
        expect(() => load(bytes)).toThrow(/is damaged or incomplete|is not a snapshot/)
    }
  })

  it('is accepted without its checksum only on request, and only if it is whole', () => {
    const options = { allowsMissingDigest: true }
    expect(summarize(load(etcdSnapshot.subarray(0, -32), options))).toEqual(saved)
    expect(() => load(etcdSnapshot.subarray(0, -32 - 4096), options)).toThrow('its end is missing')
  })
})

describe('the data directory of an etcd that was killed', () => {
  it('is read with the writes that only its log has, but without those that etcd refused', () =>
    expect(summarize(readEtcdDirectory(layDownFiles()))).toEqual({
      ...saved,
      revisions: [4, 9],
      versions: [...saved.versions, '8: late=1 8 1', '9: a=4 2 4'],
      leases: [...saved.leases, '9 500 late'],
    }))

  it('is refused without its backend', () => {
    const folder = layDownFiles()
    rmSync(join(folder, 'member/snap/db'))
    expect(() => readEtcdDirectory(folder)).toThrow('member/snap/db is missing')
  })
})

it('a bbolt file keeps buckets of any size', () => {
  const size = fc.oneof(fc.nat(20), fc.nat(9000))
  const sizes = fc.array(fc.record({ keyBytes: fc.oneof(fc.nat(10), fc.nat(3000)), valueBytes: size }), {
    size: 'large',
  })
  fc.assert(
    fc.property(sizes, (entrySizes) => {
      const entries = entrySizes.map(({ keyBytes, valueBytes }, at) => ({
        key: Buffer.concat([Buffer.of(at >> 8, at & 255), Buffer.alloc(keyBytes, at)]),
        value: Buffer.alloc(valueBytes, at),
      }))
      const pages: [number, Buffer][] = []
      writeBoltFile({ meta: [], key: entries }, (bytes, position) => pages.push([position, bytes]))
      const file = Buffer.concat(pages.sort(([one], [other]) => one - other).map(([, bytes]) => bytes))
      const read = [...openBoltBuckets(memoryFile(file))('key')]
      const isSame = read.every(({ key, value }, at) => entries[at]?.key.equals(key) && entries[at].value.equals(value))
      const hasLoneChild = pages.some(([, page]) => page.readUInt16LE(8) === 1 && page.readUInt16LE(10) < 2)
      expect([read.length, isSame, hasLoneChild]).toEqual([entries.length, true, false])
    }),
    { numRuns: 30 },
  )
})

it('a file is read beyond 4 GiB', () => {
  const path = join(layDownFiles(), 'snapshot.db')
  truncateSync(path, 2 ** 32 + 8)
  using file = openInputFile(path)
  expect([file.sizeBytes, file.read(2 ** 32, 8)]).toEqual([2 ** 32 + 8, Buffer.alloc(8)])
})

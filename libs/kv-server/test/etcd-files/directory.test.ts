/** The replay of etcd's log onto its backend. Field numbers are those of `InternalRaftRequest` and of etcd's WAL. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { decodeKeyValue } from '@cluster/kv-store'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { BucketEntries } from '../../src/etcd-files/bolt-writer.ts'
import { crc32c } from '../../src/etcd-files/crc32c.ts'
import { readEtcdDirectory, readRestoredEtcdMember } from '../../src/etcd-files/directory.ts'
import { boltFile, entry, proto, revisionKey, uint64 } from './etcd-bytes.ts'

type Entry = { readonly index: number; readonly term?: number; readonly type?: number; readonly data: Buffer }

const memberId = 2

/** The files of a log. The checksum runs on from one to the next. */
function logFiles(...segments: readonly (readonly Entry[])[]): Record<string, Buffer> {
  let checksum = 0
  const record = (type: number, data: Buffer): Buffer => {
    checksum = crc32c(checksum, data)
    const bytes = proto({ 1: type, 2: checksum, 3: data })
    return Buffer.concat([uint64(bytes.length).reverse(), bytes])
  }
  return Object.fromEntries(
    segments.map((entries, number) => [
      `wal/${number}.wal`,
      Buffer.concat([
        record(4, Buffer.of()),
        record(1, proto({ 1: memberId, 2: 0xc1 })),
        ...entries.map(({ index, term = 2, type = 0, data }) =>
          record(2, proto({ 1: type, 2: term, 3: index, 4: data })),
        ),
      ]),
    ]),
  )
}

/** A backend as of an entry, with the key `a` on the lease 7. */
const backendAt = (index: number, more: BucketEntries = {}): Buffer =>
  boltFile({
    key: [entry(revisionKey(2), proto({ 1: 'a', 2: 2, 3: 2, 4: 1, 5: 'old', 6: 7 }))],
    lease: [entry(uint64(7), proto({ 1: 7, 2: 60 }))],
    meta: [entry('consistent_index', uint64(index))],
    ...more,
  })

function snapshotAt(index: number, Children = {}): Buffer {
  const content = proto({ 1: JSON.stringify({ Root: { Path: '/', Children } }), 2: proto({ 2: index, 3: 2 }) })
  return proto({ 1: crc32c(0, content), 2: content })
}

function layDown(files: Readonly<Record<string, Buffer>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-directory-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const [name, bytes] of Object.entries(files)) {
    const path = join(folder, 'member', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, bytes)
  }
  return folder
}

function importFiles(files: Readonly<Record<string, Buffer>>) {
  const { mvcc, index, term } = readEtcdDirectory(layDown(files))
  const changes = Array.from(mvcc.versions(), (kv) => decodeKeyValue(kv))
    .filter(({ modRevision }) => modRevision > 2)
    .map(({ key, value, version }) => (version === 0 ? `-${key}` : `${key}=${Buffer.from(value)}`))
  const leases = Array.from(mvcc.leases.values(), ({ id, ttlSeconds }) => `${id}:${ttlSeconds}`)
  const { compactRevision, alarms } = mvcc
  return { changes: changes.join(' '), leases: leases.join(' '), compactRevision, alarms, index, term }
}

type Request = Parameters<typeof proto>[0]
const request = (fields: Request, header: Request = {}): Buffer => proto({ ...fields, 100: proto({ 1: 1, ...header }) })
const put = (key: string) => ({ 4: proto({ 1: key, 2: 'v' }) })
const putAt = (index: number, key: string, term = 2): Entry => ({ index, term, data: request(put(key)) })
const replay = (requests: readonly Buffer[], more?: BucketEntries) =>
  importFiles({ 'snap/db': backendAt(0, more), ...logFiles(requests.map((data, at) => ({ index: at + 1, data }))) })

it('CRC-32C has its check value', () => expect(crc32c(0, Buffer.from('123456789'))).toBe(0xe3069283))

describe('the log', () => {
  it.each([
    [1, 'c=v d=v'],
    [2, 'd=v'],
    [3, ''],
  ])('is replayed after the consistent index %i', (index, changes) =>
    expect(
      importFiles({ 'snap/db': backendAt(index), ...logFiles([putAt(1, 'b'), putAt(2, 'c')], [putAt(3, 'd', 4)]) }),
    ).toMatchObject({ changes, index: 3, term: 4 }),
  )

  it('loses the entries that a later leader has overwritten, and all after them', () => {
    const log = logFiles([putAt(1, 'b'), putAt(2, 'lost'), putAt(3, 'lost')], [putAt(2, 'c', 3)])
    expect(importFiles({ 'snap/db': backendAt(0), ...log })).toMatchObject({ changes: 'b=v c=v', index: 2, term: 3 })
  })

  it('may begin with a later file, and the newest intact snapshot counts', () => {
    const { 'wal/0.wal': _purged, ...log } = logFiles([putAt(1, 'b')], [putAt(4, 'c'), putAt(5, 'd')])
    const damaged = snapshotAt(5).fill(9, 2, 3)
    const snapshots = { 'snap/1.snap': snapshotAt(1), 'snap/4.snap': snapshotAt(4), 'snap/5.snap': damaged }
    expect(importFiles({ 'snap/db': backendAt(4), ...snapshots, ...log }).changes).toBe('d=v')
  })

  it.each([
    [['a'], 'b=v'],
    [['a', 'b', 'c'], expect.stringContaining('is from one of 3 members')],
  ])('is imported only from an only member: %j', (ids, expected) => {
    const directory = (Path: string, Children = {}) => ({ Path, Children })
    const members = Object.fromEntries(ids.map((id) => [id, directory(`/0/members/${id}`)]))
    const snapshot = snapshotAt(1, { 0: directory('/0', { members: directory('/0/members', members) }) })
    const files = { 'snap/db': backendAt(1), 'snap/1.snap': snapshot, ...logFiles([putAt(2, 'b')]) }
    const outcome = () => {
      try {
        return importFiles(files).changes
      } catch (error) {
        return String(error)
      }
    }
    expect(outcome()).toEqual(expected)
  })

  it('is refused with a gap, or with a torn record before its last file', () => {
    const db = { 'snap/db': backendAt(0) }
    expect(() => importFiles({ ...db, ...logFiles([putAt(1, 'b'), putAt(3, 'c')]) })).toThrow('entry 2 is missing')
    const log = logFiles([putAt(1, 'b')], [putAt(2, 'c')])
    const torn = (name: string) => ({ ...db, ...log, [name]: log[name]?.subarray(0, -3) ?? expect.fail() })
    expect(importFiles(torn('wal/1.wal')).changes).toBe('b=v')
    expect(() => importFiles(torn('wal/0.wal'))).toThrow('0.wal is damaged')
  })

  it('is refused without a backend if it has a v3 write', () =>
    expect(() => importFiles({ 'snap/other': Buffer.of(), ...logFiles([putAt(1, 'b')]) })).toThrow(
      'has used the v3 API',
    ))
})

it("a backend that is older than the snapshot is refused, unless the leader's is beside it", () => {
  const files = { 'snap/db': backendAt(25), 'snap/26.snap': snapshotAt(26), ...logFiles([putAt(27, 'b')]) }
  expect(() => importFiles(files)).toThrow('older than the snapshot')
  expect(importFiles({ ...files, 'snap/000000000000001a.snap.db': backendAt(26) }).changes).toBe('b=v')
})

describe('a directory counts as restored, so that its log is not replayed,', () => {
  const adding = (id: number, term = 1): Entry => {
    const peerURLs = [`http://z${id}`, `http://a${id}`]
    return { index: id, term, type: 1, data: proto({ 3: id, 4: JSON.stringify({ peerURLs }) }) }
  }
  const memberOf = (snapshotIndex: number, ...segments: Entry[][]) =>
    readRestoredEtcdMember(
      layDown({ 'snap/db': backendAt(0), 'snap/1.snap': snapshotAt(snapshotIndex), ...logFiles(...segments) }),
    )

  it('if its log only adds the members', () =>
    expect(memberOf(2, [adding(1), adding(memberId)])).toMatchObject({
      clusterId: 'c1',
      peerUrls: ['http://a2', 'http://z2'],
      founders: { length: 2 },
    }))

  it.each<[string, number, Entry[][]]>([
    ['a write', 3, [[adding(1), adding(2), putAt(3, 'b', 1)]]],
    ['a later term', 3, [[adding(1), adding(2), adding(3, 2)]]],
    ['an entry after the snapshot', 1, [[adding(1), adding(2)]]],
    ['a second file', 2, [[adding(1)], [adding(2)]]],
    ['only other members', 1, [[adding(1)]]],
  ])('but not if its log has %s', (_, index, segments) => expect(memberOf(index, ...segments)).toBeUndefined())
})

describe('a request in the log', () => {
  const noSpace = (action: number) => ({ 10: proto({ 1: action, 2: 5, 3: 1 }) })
  const failing = { 1: proto({ 2: 0, 3: 'a', 4: 9 }), 2: proto({ 2: put('b')[4] }), 3: proto({ 2: put('c')[4] }) }
  const puts = Array.from({ length: 200 }, (_, key) => proto({ 2: put(`${key}`)[4] }))

  it.each<[string, Request[], object]>([
    ['a delete', [put('b'), { 5: proto({ 1: 'a', 2: 'c' }) }], { changes: 'b=v -a -b' }],
    ['a transaction', [{ 6: proto(failing) }], { changes: 'c=v' }],
    [
      "a transaction beyond kvd's default limit",
      [{ 6: proto({ 2: puts }) }],
      { changes: expect.stringMatching(/199=v$/) },
    ],
    ['a compaction', [{ 7: proto({ 1: 2 }) }], { compactRevision: 2 }],
    ['a grant', [{ 8: proto({ 1: 30, 2: 8 }) }], { leases: '7:60 8:30' }],
    ['a grant that is too long', [{ 8: proto({ 1: 1e10, 2: 8 }) }], { leases: '7:60' }],
    ['a revocation', [{ 9: proto({ 1: 7 }) }], { changes: '-a', leases: '' }],
    ['a read, a login and a list of users', [{ 3: proto({ 1: 'a' }) }, { 1012: '' }, { 1106: '' }], { changes: '' }],
    ['the alarm NOSPACE', [noSpace(1), noSpace(0), put('b')], { changes: '', alarms: [] }],
    ['the end of that alarm', [noSpace(1), put('b'), noSpace(2), noSpace(0), put('c')], { changes: 'c=v' }],
  ])('is applied as etcd did: %s', (_, requests, expected) =>
    expect(replay(requests.map((fields) => request(fields)))).toMatchObject(expected),
  )

  it.each([1000, 1011, 1100, 1101, 1103, 1104, 1105, 1200, 1201, 1203, 1204])(
    'that changes users or roles, by the field %i, stops the import',
    (field) => expect(() => replay([request({ [field]: '' })])).toThrow('may be only in its log'),
  )

  it('that raises the alarm CORRUPT stops the import, unless it is disarmed; the writes in between are refused', () => {
    const corrupt = (action: number) => request({ 10: proto({ 1: action, 2: 5, 3: 2 }) })
    expect(() => replay([corrupt(1)])).toThrow('its CORRUPT alarm')
    expect(replay([corrupt(1), request(put('b')), corrupt(2), request(put('c'))]).changes).toBe('c=v')
  })

  const withAuth = {
    auth: [entry('authEnabled', Buffer.of(1)), entry('authRevision', uint64(5))],
    authRoles: [entry('r', proto({ 1: 'r', 2: proto({ 1: 1, 2: 'b', 3: 'c' }) }))],
    authUsers: [entry('ann', proto({ 1: 'ann', 3: 'r' })), entry('root', proto({ 1: 'root', 3: 'root' }))],
  }
  const [remove, revoke] = [{ 5: proto({ 1: 'a' }) }, { 9: proto({ 1: 7 }) }]

  it.each<[string, Request, string, number, object]>([
    ['a put within its rights', put('b'), 'ann', 5, { changes: 'b=v' }],
    ['a put beyond them', put('c'), 'ann', 5, { changes: '' }],
    ['a put with an old token', put('b'), 'root', 4, { changes: '' }],
    ['a put without a user', put('b'), '', 0, { changes: '' }],
    ['a delete beyond its rights', remove, 'ann', 5, { changes: '' }],
    ['a delete by root', remove, 'root', 5, { changes: '-a' }],
    ['a transaction beyond its rights', { 6: proto(failing) }, 'ann', 5, { changes: '' }],
    ['a revocation beyond its rights', revoke, 'ann', 5, { changes: '' }],
    ['an expiry', revoke, '', 0, { changes: '-a' }],
    ['an automatic compaction', { 7: proto({ 1: 2 }) }, '', 0, { compactRevision: 2 }],
  ])("is checked against its user's rights: %s", (_, fields, user, revision, expected) =>
    expect(replay([request(fields, { 2: user, 3: revision })], withAuth)).toMatchObject(expected),
  )
})

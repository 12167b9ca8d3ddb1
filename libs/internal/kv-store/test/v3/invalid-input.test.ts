/** Snapshots, imports and log entries that are well-framed, but that no store could have written. */
import { describe, expect, it } from 'vitest'
import { createMvccStore, decodeMvccCommand, type KeyValue, type MvccCommand } from '../../src/index.ts'
import { mvccTag } from '../../src/v3/command-codec.ts'
import { encode, partsOf, restore } from './support.ts'

const at = { timeMs: 0 }

describe('a snapshot', () => {
  // The records of docs/formats/mvcc.md, with numbers below 128.
  const header = (revision: number, compactRevision = -1) => [1, revision, compactRevision + 1]
  const version = (modRevision: number, count = 1) => [4, 9, 0x0a, 1, 97, 0x10, 2, 0x18, modRevision, 0x20, count]
  const lease = (id: number) => [3, id, 5, 0]
  const end = [5]
  const read = (...records: readonly (readonly number[])[]) =>
    restore(createMvccStore(), [Uint8Array.from([mvccTag, 1, 0, ...records.flat()])])

  it('of valid records is read', () => {
    const { revision, leases, stats } = read(header(3), lease(1), version(2), version(3, 2), end)
    expect([revision, leases.size, stats.keys]).toEqual([3, 1, 1])
  })

  it.each([
    ['a record is unknown or out of order', [lease(1), end]],
    ['a record is unknown or out of order', [header(1), header(1), end]],
    ['a record is unknown or out of order', [header(2), version(2), lease(1), end]],
    ['a record is unknown or out of order', [header(1), [7]]],
    ['a record is unknown or out of order', [header(1), end, end]],
    ['a record is cut off', [[1, 1]]],
    ['its end is missing', [header(2), version(2)]],
    ['its last change is missing', [header(3), version(2), end]],
    ['it is compacted beyond its revision', [header(1, 2), end]],
    ['a lease is invalid', [header(1), lease(1), lease(1), end]],
    ['a key or its revision is invalid', [header(2), version(3), end]],
    ['its changes are out of order', [header(3), version(3), version(2), end]],
    ['a compacted key is deleted or repeated', [header(4, 4), version(2), version(3), end]],
    ['a compacted key is deleted or repeated', [header(4, 4), version(2, 0), end]],
  ])('is refused if %s: %j', (problem, records) => expect(() => read(...records)).toThrow(problem))

  it.each([
    [[mvccTag, 2, 0], 'format version 2'],
    [[mvccTag, 1], 'a part has no header'],
    [[0, 1, 0], 'a part has no header'],
  ])('is refused if a part is %j', (part, problem) =>
    expect(() => restore(createMvccStore(), [Uint8Array.from(part)])).toThrow(problem),
  )

  it.each<MvccCommand>([
    { kind: 'lease-grant', id: 1n, ttlSeconds: 5 },
    { kind: 'compact', revision: 1 },
    { kind: 'alarm', action: 'activate', alarm: { memberId: '1', type: 'corrupt' } },
  ])('keeps a $kind of a store without keys', (command) => {
    const store = createMvccStore()
    store.apply(command, at)
    const { leases, compactRevision, alarms } = restore(createMvccStore(), partsOf(store))
    expect([leases.size, compactRevision, alarms]).toEqual([store.leases.size, store.compactRevision, store.alarms])
  })
})

describe('an import', () => {
  const valid: KeyValue = {
    key: 'a',
    createRevision: 2,
    modRevision: 3,
    version: 1,
    value: new Uint8Array(),
    lease: 0n,
  }
  const load = (content: Partial<Parameters<ReturnType<typeof createMvccStore>['load']>[0]>) => () =>
    createMvccStore().load({ compactRevision: -1, leases: [], versions: [valid], ...content })

  it.each<Partial<KeyValue>>([
    { key: '' },
    { modRevision: 1, createRevision: 1 },
    { modRevision: 2 ** 53 },
    { version: -1 },
    { version: 2 ** 52 },
    { createRevision: -1 },
    { createRevision: 4 },
    { version: 0, lease: 1n },
  ])('is refused with the version %o', (change) =>
    expect(load({ versions: [{ ...valid, ...change }] })).toThrow('is invalid'),
  )

  it.each([
    { compactRevision: 2 ** 53 },
    { leases: [{ id: 0n, ttlSeconds: 5 }] },
    { leases: [{ id: 1n, ttlSeconds: 1e10 }] },
    { versions: [valid, { ...valid, modRevision: 2 }] },
  ])('is refused with %o', (content) => expect(load(content)).toThrow('is damaged'))
})

describe('a log entry', () => {
  const entry = [...encode({ kind: 'compact', revision: 300 })]

  it.each([
    ['is cut off', entry.slice(0, -1), 'kv-store/invalid-command'],
    ['has a byte too many', [...entry, 0], 'kv-store/invalid-command'],
    ['has another tag', entry.with(0, 0), 'kv-store/invalid-command'],
    ['has an unknown kind', entry.with(2, 99), 'kv-store/invalid-command'],
    ['has a newer format', entry.with(1, 99), 'kv-store/unknown-version'],
  ])('is refused if it %s', (_, bytes, code) =>
    expect(() => decodeMvccCommand(Uint8Array.from(bytes))).toThrow(expect.objectContaining({ code })),
  )

  it.each<MvccCommand>([
    { kind: 'lease-revoke', id: 2n ** 63n },
    { kind: 'alarm', action: 'activate', alarm: { memberId: '01', type: 'corrupt' } },
  ])('is not written for a $kind that would be read back differently', (command) =>
    expect(() => encode(command)).toThrow(RangeError),
  )
})

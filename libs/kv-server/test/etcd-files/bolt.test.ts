/** The parts of a bbolt file that only bbolt reads, and the damage that our reader refuses. Offsets are bbolt's. */
import { describe, expect, it } from 'vitest'
import { metaChecksum } from '../../src/etcd-files/bolt-format.ts'
import { boltFile, entriesOf, entry, uint64 } from './etcd-bytes.ts'

const pageAt = (file: Buffer, id: number): Buffer => file.subarray(id * 4096)
const idAt = (bytes: Buffer, offset: number): number => Number(bytes.readBigUInt64LE(offset))
const [branch, leaf] = [1, 2]

/** Finds a key as bbolt does: by the keys of the branches, which our reader ignores. */
function lookUp(file: Buffer, id: number, wanted: Buffer): Buffer | undefined {
  const page = pageAt(file, id)
  const isBranch = page.readUInt16LE(8) === branch
  const elements = Array.from({ length: page.readUInt16LE(10) }, (_, index) => {
    const at = 16 + 16 * index
    const [position, keyBytes] = [
      page.readUInt32LE(isBranch ? at : at + 4),
      page.readUInt32LE(isBranch ? at + 4 : at + 8),
    ]
    const end = at + position + keyBytes
    return { at, end, key: page.subarray(at + position, end) }
  })
  const found = elements.findLast(({ key }) => key.compare(wanted) <= 0)
  if (found === undefined) return undefined
  if (isBranch) return lookUp(file, idAt(page, found.at + 8), wanted)
  return found.key.equals(wanted) ? page.subarray(found.end, found.end + page.readUInt32LE(found.at + 12)) : undefined
}

const rootOf = (file: Buffer, bucket: string): number =>
  idAt(lookUp(file, idAt(file, 32), Buffer.from(bucket)) ?? expect.fail(), 0)
const entries = (count: number, keyBytes: number, valueBytes: number) =>
  Array.from({ length: count }, (_, at) =>
    entry(Buffer.concat([uint64(at), Buffer.alloc(keyBytes - 8)]), Buffer.alloc(valueBytes, at)),
  )

it.each([
  [0, 8, 0],
  [1, 8, 4056],
  [1, 8, 4057],
  [3, 8, 9000],
  [301, 17, 100],
  [101, 1200, 10],
])('bbolt finds each of %i keys of %i bytes with values of %i, and every page is in use', (count, ...sizes) => {
  const written = entries(count, ...sizes)
  const file = boltFile({ key: written })
  expect(written.every(({ key, value }) => lookUp(file, rootOf(file, 'key'), key)?.equals(value))).toBe(true)

  const spanOf = (id: number): number[] =>
    Array.from({ length: 1 + pageAt(file, id).readUInt32LE(12) }, (_, at) => id + at)
  const pagesBelow = (id: number): number[] => {
    const page = pageAt(file, id)
    const children = page.readUInt16LE(8) === branch ? page.readUInt16LE(10) : 0
    expect(idAt(page, 0)).toBe(id)
    return [...spanOf(id), ...Array.from({ length: children }, (_, at) => pagesBelow(idAt(page, 24 + 16 * at))).flat()]
  }
  for (const id of [0, 1]) {
    const meta = pageAt(file, id)
    const freelist = pageAt(file, idAt(meta, 48))
    const used = [
      0,
      1,
      ...[idAt(meta, 48), idAt(meta, 32), rootOf(file, 'key'), rootOf(file, 'meta')].flatMap(pagesBelow),
    ]
    expect(used.sort((one, other) => one - other)).toEqual([...Array(file.length / 4096).keys()])
    expect([idAt(meta, 0), meta.readUInt16LE(8), idAt(meta, 56)]).toEqual([id, 4, used.length])
    expect([freelist.readUInt16LE(8), freelist.readUInt16LE(10)]).toEqual([16, 0])
  }
})

describe('the reader', () => {
  const intact = boltFile({ key: entries(6, 8, 1500) })
  const root = rootOf(intact, 'key')
  const firstLeaf = idAt(pageAt(intact, root), 24)
  const changed = (id: number, offset: number, value: number, file: Buffer = Buffer.from(intact)): Buffer => {
    const page = pageAt(file, id)
    page.writeUInt16LE(value, offset)
    if (id < 2 && offset < 72) page.writeBigUInt64LE(metaChecksum(page), 72)
    return file
  }

  it.each([0, 1])('follows meta page %i if it has the later transaction', (newer) => {
    const file = changed(newer, 64, 9)
    changed(1 - newer, 32, 0xffff, file)
    expect(entriesOf(file, 'key').length).toBe(6)
  })

  it.each<[string, [id: number, offset: number, value: number]]>([
    ['the meta page at byte 0 is invalid', [0, 72, 0]],
    ['the meta page at byte 4096 is invalid', [1, 72, 0]],
    ['the meta page at byte 4096 is invalid', [1, 16, 0]],
    ['the meta page at byte 0 is invalid', [0, 20, 3]],
    ['its end is missing', [1, 56, intact.length / 4096 + 1]],
    ['there is no page 1', [root, 24, 1]],
    ['there is no page', [root, 24, intact.length / 4096]],
    ['has a cycle', [root, 24, root]],
    ['its keys are out of order', [root, 40, firstLeaf]],
    ['its keys are out of order', [firstLeaf, 48 + 1508 + 6, 0]],
    ['has an invalid header', [firstLeaf, 0, root]],
    ['has an invalid header', [firstLeaf, 12, intact.length / 4096 - firstLeaf]],
    ['is not part of a tree', [firstLeaf, 10, 0]],
    ['is not part of a tree', [root, 10, 0]],
    ['is not part of a tree', [firstLeaf, 10, 256]],
    ['is not part of a tree', [firstLeaf, 8, branch | leaf]],
    ['an entry lies outside its page', [firstLeaf, 20, 31]],
    ['an entry lies outside its page', [firstLeaf, 28, 4096 - 48 - 7]],
    ['its list of buckets is invalid', [idAt(intact, 32), 16, 0]],
    ['it lacks the buckets of etcd', [idAt(intact, 32), 10, 1]],
  ])('refuses a file if %s (%#)', (problem, change) =>
    expect(() => entriesOf(changed(...change), 'key')).toThrow(problem),
  )
})

/** Builds a bbolt file from sorted entries, from the leaves up. Only one key of each leaf stays in memory. Pure. */
import {
  boltMagic,
  boltVersion,
  branchField,
  bucketFlag,
  bucketHeaderBytes,
  elementBytes,
  leafField,
  metaChecksum,
  metaField,
  pageField,
  pageHeaderBytes,
  pageType,
} from './bolt-format.ts'

type Entry = { readonly key: Uint8Array; readonly value: Uint8Array }
/** Top-level buckets by name, each with its entries in key order. */
export type BucketEntries = Readonly<Record<string, Iterable<Entry>>>

/** A page, with the pages into which it overflows. Its bytes are made only on request. */
type Page = { readonly type: number; readonly count: number; readonly contentBytes: number; fill?(page: Buffer): void }
/** A page of a tree, with its first key. */
type Child = { readonly key: Uint8Array; readonly id: number }

const pageBytes = 4096
/** Pages 0 and 1 are the meta pages. */
const freelistId = 2

/**
 * The file begins with its meta pages, which name its size and its last page. So a stream of it takes two passes over the
 * same entries, and this is the first: it yields the size of each page, and returns the meta pages.
 */
export function* measureBoltFile(buckets: BucketEntries): Generator<number, Buffer> {
  const pages = layOutPages(buckets)
  let pageCount = freelistId
  for (let step = pages.next(); ; step = pages.next()) {
    if (step.done === true) return Buffer.concat([0, 1].map((id) => encodeMetaPage(id, step.value, pageCount)))
    pageCount += lengthOf(step.value)
    yield lengthOf(step.value) * pageBytes
  }
}

/** The second pass: all pages after the meta pages. */
export function* encodeBoltPages(buckets: BucketEntries): Generator<Buffer, void> {
  let id = freelistId
  for (const page of layOutPages(buckets)) {
    yield encodePage(id, page)
    id += lengthOf(page)
  }
}

/** Yields the pages in the order of the file, and returns the ID of the root. */
function* layOutPages(buckets: BucketEntries): Generator<Page, number> {
  let nextId = freelistId

  function* append<Item extends Pick<Entry, 'key'>>(groups: Iterable<Item[]>, pageOf: (items: Item[]) => Page) {
    const children: Child[] = []
    for (const items of groups) {
      const page = pageOf(items)
      children.push({ key: items[0]?.key ?? Buffer.of(), id: nextId })
      nextId += lengthOf(page)
      yield page
    }
    return children
  }

  function* appendTree(entries: Iterable<Entry>, flags: number): Generator<Page, number> {
    const leaf = (some: Entry[]): Page => leafOf(some, flags)
    let level = yield* append(fillPages(entries, leafBytesOf), leaf)
    if (level.length === 0) level = yield* append<Entry>([[]], leaf)
    while (level.length > 1) level = yield* append(fillPages(level, branchBytesOf), branchOf)
    return level[0]?.id ?? 0
  }

  yield* append([[]], () => ({ type: pageType.freelist, count: 0, contentBytes: 0 }))
  const headers: { readonly key: Buffer; readonly value: Buffer }[] = []
  for (const [name, entries] of Object.entries(buckets)) {
    const value = Buffer.alloc(bucketHeaderBytes)
    value.writeBigUInt64LE(BigInt(yield* appendTree(entries, 0)))
    headers.push({ key: Buffer.from(name), value })
  }
  headers.sort((one, other) => one.key.compare(other.key))
  return yield* appendTree(headers, bucketFlag)
}

const leafOf = (entries: readonly Entry[], flags: number): Page => ({
  type: pageType.leaf,
  count: entries.length,
  contentBytes: sum(entries.map(leafBytesOf)),
  fill(page) {
    let end = pageHeaderBytes + entries.length * elementBytes
    for (const [index, { key, value }] of entries.entries()) {
      const at = pageHeaderBytes + index * elementBytes
      page.writeUInt32LE(flags, at + leafField.flags)
      page.writeUInt32LE(end - at, at + leafField.position)
      page.writeUInt32LE(key.length, at + leafField.keyBytes)
      page.writeUInt32LE(value.length, at + leafField.valueBytes)
      page.set(key, end)
      page.set(value, end + key.length)
      end += key.length + value.length
    }
  },
})

const branchOf = (children: readonly Child[]): Page => ({
  type: pageType.branch,
  count: children.length,
  contentBytes: sum(children.map(branchBytesOf)),
  fill(page) {
    let end = pageHeaderBytes + children.length * elementBytes
    for (const [index, { key, id }] of children.entries()) {
      const at = pageHeaderBytes + index * elementBytes
      page.writeUInt32LE(end - at, at + branchField.position)
      page.writeUInt32LE(key.length, at + branchField.keyBytes)
      page.writeBigUInt64LE(BigInt(id), at + branchField.child)
      page.set(key, end)
      end += key.length
    }
  },
})

function encodeMetaPage(id: number, root: number, pageCount: number): Buffer {
  const page = encodePage(id, { type: pageType.meta, count: 0, contentBytes: 0 })
  page.writeUInt32LE(boltMagic, metaField.magic)
  page.writeUInt32LE(boltVersion, metaField.version)
  page.writeUInt32LE(pageBytes, metaField.pageBytes)
  page.writeBigUInt64LE(BigInt(root), metaField.root)
  page.writeBigUInt64LE(BigInt(freelistId), metaField.freelist)
  page.writeBigUInt64LE(BigInt(pageCount), metaField.pageCount)
  page.writeBigUInt64LE(BigInt(id), metaField.transaction)
  page.writeBigUInt64LE(metaChecksum(page), metaField.checksum)
  return page
}

function encodePage(id: number, page: Page): Buffer {
  const bytes = Buffer.alloc(lengthOf(page) * pageBytes)
  bytes.writeBigUInt64LE(BigInt(id), pageField.id)
  bytes.writeUInt16LE(page.type, pageField.type)
  bytes.writeUInt16LE(page.count, pageField.count)
  bytes.writeUInt32LE(lengthOf(page) - 1, pageField.overflow)
  page.fill?.(bytes)
  return bytes
}

/** In pages. */
const lengthOf = ({ contentBytes }: Page): number => Math.ceil((pageHeaderBytes + contentBytes) / pageBytes)
const leafBytesOf = ({ key, value }: Entry): number => elementBytes + key.length + value.length
const branchBytesOf = ({ key }: Child): number => elementBytes + key.length
const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)

/** Groups items into pages of at least two, because bbolt panics when it rebalances below a branch with one child. */
function* fillPages<Item>(items: Iterable<Item>, bytesOf: (item: Item) => number): Generator<Item[]> {
  let [full, open, bytes]: [Item[], Item[], number] = [[], [], pageHeaderBytes]
  for (const item of items) {
    if (open.length >= 2 && bytes + bytesOf(item) > pageBytes) {
      if (full.length > 0) yield full
      ;[full, open, bytes] = [open, [], pageHeaderBytes]
    }
    open.push(item)
    bytes += bytesOf(item)
  }
  yield* (open.length === 1 ? [[...full, ...open]] : [full, open]).filter((page) => page.length > 0)
}

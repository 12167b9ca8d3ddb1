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
/** A written page, with its first key. */
type Child = { readonly key: Uint8Array; readonly id: number }

const pageBytes = 4096
/** Pages 0 and 1 are the meta pages. */
const freelistId = 2

/**
 * @param buckets by name, each with its entries in key order
 * @param write receives each page with its position in the file. The meta pages come last.
 */
export function writeBoltFile(
  buckets: Readonly<Record<string, Iterable<Entry>>>,
  write: (bytes: Buffer, position: number) => void,
): void {
  let pageCount = freelistId

  function appendPage(type: number, count: number, contentBytes: number, fill?: (page: Buffer) => void): number {
    const id = pageCount
    const page = createPage(id, type, count, contentBytes)
    fill?.(page)
    write(page, id * pageBytes)
    pageCount += page.length / pageBytes
    return id
  }

  function appendLeaf(entries: readonly Entry[], flags: number): Child {
    const id = appendPage(pageType.leaf, entries.length, sum(entries.map(leafBytesOf)), (page) => {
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
    })
    return { key: entries[0]?.key ?? Buffer.of(), id }
  }

  function appendBranch(children: readonly Child[]): Child {
    const id = appendPage(pageType.branch, children.length, sum(children.map(branchBytesOf)), (page) => {
      let end = pageHeaderBytes + children.length * elementBytes
      for (const [index, { key, id }] of children.entries()) {
        const at = pageHeaderBytes + index * elementBytes
        page.writeUInt32LE(end - at, at + branchField.position)
        page.writeUInt32LE(key.length, at + branchField.keyBytes)
        page.writeBigUInt64LE(BigInt(id), at + branchField.child)
        page.set(key, end)
        end += key.length
      }
    })
    return { key: children[0]?.key ?? Buffer.of(), id }
  }

  /** Returns the ID of the tree's root. */
  function appendTree(entries: Iterable<Entry>, flags: number): number {
    let level = Array.from(fillPages(entries, leafBytesOf), (leaf) => appendLeaf(leaf, flags))
    while (level.length > 1) level = Array.from(fillPages(level, branchBytesOf), appendBranch)
    return (level[0] ?? appendLeaf([], flags)).id
  }

  appendPage(pageType.freelist, 0, 0)
  const headers = Object.entries(buckets).map(([name, entries]) => {
    const value = Buffer.alloc(bucketHeaderBytes)
    value.writeBigUInt64LE(BigInt(appendTree(entries, 0)))
    return { key: Buffer.from(name), value }
  })
  const root = appendTree(
    headers.sort((one, other) => one.key.compare(other.key)),
    bucketFlag,
  )
  for (const id of [0, 1]) {
    const page = createPage(id, pageType.meta, 0, 0)
    page.writeUInt32LE(boltMagic, metaField.magic)
    page.writeUInt32LE(boltVersion, metaField.version)
    page.writeUInt32LE(pageBytes, metaField.pageBytes)
    page.writeBigUInt64LE(BigInt(root), metaField.root)
    page.writeBigUInt64LE(BigInt(freelistId), metaField.freelist)
    page.writeBigUInt64LE(BigInt(pageCount), metaField.pageCount)
    page.writeBigUInt64LE(BigInt(id), metaField.transaction)
    page.writeBigUInt64LE(metaChecksum(page), metaField.checksum)
    write(page, id * pageBytes)
  }
}

function createPage(id: number, type: number, count: number, contentBytes: number): Buffer {
  const length = Math.ceil((pageHeaderBytes + contentBytes) / pageBytes)
  const page = Buffer.alloc(length * pageBytes)
  page.writeBigUInt64LE(BigInt(id), pageField.id)
  page.writeUInt16LE(type, pageField.type)
  page.writeUInt16LE(count, pageField.count)
  page.writeUInt32LE(length - 1, pageField.overflow)
  return page
}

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

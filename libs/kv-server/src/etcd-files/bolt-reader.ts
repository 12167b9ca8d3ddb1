/** Reads the buckets of a bbolt file, one page at a time. The file is not trusted: every offset and link is checked. */
import { damagedBackup, type InputFile } from '../input-file.ts'
import {
  boltMagic,
  boltVersion,
  branchField,
  bucketFlag,
  bucketHeaderBytes,
  elementBytes,
  leafField,
  metaBytes,
  metaChecksum,
  metaField,
  pageField,
  pageHeaderBytes,
  pageType,
} from './bolt-format.ts'

export type BoltEntry = { readonly key: Buffer; readonly value: Buffer }

/** Returns the entries of a top-level bucket in key order; none if there is no such bucket. */
export type BoltBuckets = (name: string) => Iterable<BoltEntry>

/** Far more than a tree of any real size has. It bounds the recursion. */
const depthMax = 32

const numberAt = (bytes: Buffer, offset: number): number => Number(bytes.readBigUInt64LE(offset))

export const isBoltFile = (file: InputFile): boolean =>
  file.sizeBytes >= metaBytes && file.read(metaField.magic, 4).readUInt32LE() === boltMagic

/** The newer of the two meta pages. bbolt would ignore a damaged one, and might then go back by a transaction. */
export function readBoltMeta(file: InputFile) {
  const readAt = (position: number) => {
    const page = file.read(position, metaBytes)
    const isKnown =
      page.readUInt32LE(metaField.magic) === boltMagic && page.readUInt32LE(metaField.version) === boltVersion
    const pageBytes = page.readUInt32LE(metaField.pageBytes)
    if (!isKnown || pageBytes < metaBytes || page.readBigUInt64LE(metaField.checksum) !== metaChecksum(page))
      throw damagedBackup(file.path, `the meta page at byte ${position} is invalid`)
    return {
      pageBytes,
      root: numberAt(page, metaField.root),
      pageCount: numberAt(page, metaField.pageCount),
      transaction: numberAt(page, metaField.transaction),
    }
  }
  const first = readAt(0)
  const second = readAt(first.pageBytes)
  return second.transaction > first.transaction ? second : first
}

/** @throws KvServerError `kv-server/damaged-backup`, also while a bucket is read */
export function openBoltBuckets(file: InputFile): BoltBuckets {
  const { pageBytes, root, pageCount } = readBoltMeta(file)
  const check = (holds: boolean, what: string): void => {
    if (!holds) throw damagedBackup(file.path, what)
  }
  check(pageCount * pageBytes <= file.sizeBytes, 'its end is missing')

  function readPage(id: number): Buffer {
    check(id >= 2 && id < pageCount, `there is no page ${id}`)
    const first = file.read(id * pageBytes, pageBytes)
    const overflow = first.readUInt32LE(pageField.overflow)
    check(numberAt(first, pageField.id) === id && id + overflow < pageCount, `page ${id} has an invalid header`)
    return overflow === 0 ? first : file.read(id * pageBytes, (overflow + 1) * pageBytes)
  }

  /** Keys must ascend and only a root may be empty, so no page is visited twice without an error. */
  function walkTree(top: Buffer): Iterable<BoltEntry & { readonly flags: number }> {
    let lastKey: Buffer = Buffer.of()
    function* walk(page: Buffer, depth: number): Generator<BoltEntry & { readonly flags: number }> {
      check(page.length >= pageHeaderBytes && depth <= depthMax, 'a tree is cut off, or has a cycle')
      const [type, count] = [page.readUInt16LE(pageField.type), page.readUInt16LE(pageField.count)]
      const end = pageHeaderBytes + count * elementBytes
      const isKnown = type === pageType.leaf ? count > 0 || depth === 0 : type === pageType.branch && count > 0
      check(isKnown && end <= page.length, `page ${numberAt(page, pageField.id)} is not part of a tree`)
      for (let at = pageHeaderBytes; at < end; at += elementBytes) {
        if (type === pageType.branch) {
          yield* walk(readPage(numberAt(page, at + branchField.child)), depth + 1)
          continue
        }
        const keyStart = at + page.readUInt32LE(at + leafField.position)
        const valueStart = keyStart + page.readUInt32LE(at + leafField.keyBytes)
        const valueEnd = valueStart + page.readUInt32LE(at + leafField.valueBytes)
        check(keyStart >= end && valueEnd <= page.length, 'an entry lies outside its page')
        const key = page.subarray(keyStart, valueStart)
        check(key.compare(lastKey) > 0, 'its keys are out of order')
        lastKey = key
        yield { key, value: page.subarray(valueStart, valueEnd), flags: page.readUInt32LE(at + leafField.flags) }
      }
    }
    return walk(top, 0)
  }

  const buckets = new Map<string, Buffer>()
  for (const { key, value, flags } of walkTree(readPage(root))) {
    check(flags === bucketFlag && value.length >= bucketHeaderBytes, 'its list of buckets is invalid')
    buckets.set(key.toString('latin1'), value)
  }
  check(buckets.has('key') && buckets.has('meta'), 'it lacks the buckets of etcd')
  return (name) => {
    const header = buckets.get(name)
    if (header === undefined) return []
    const id = numberAt(header, 0)
    return walkTree(id === 0 ? header.subarray(bucketHeaderBytes) : readPage(id))
  }
}

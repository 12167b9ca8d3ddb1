/**
 * The layout of a bbolt file (format version 2), in which etcd keeps its v3 data: a B+ tree of buckets, each of which is
 * a B+ tree of keys. Numbers are little-endian.
 *
 * @see docs/formats/etcd-files.md
 */

export const boltMagic = 0xed0cdaed
export const boltVersion = 2

export const pageType = { branch: 1, leaf: 2, meta: 4, freelist: 16 } as const
/** The offsets in a page's header. `overflow` counts the further pages that it spans. */
export const pageField = { id: 0, type: 8, count: 10, overflow: 12 } as const
export const pageHeaderBytes = 16

/** The offsets in a meta page. The checksum covers the fields before it, without the page's header. */
export const metaField = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freelist: 48,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
} as const
export const metaBytes = 80

/** The elements follow the header. `position` is the distance from an element to its key; a value follows its key. */
export const branchField = { position: 0, keyBytes: 4, child: 8 } as const
export const leafField = { flags: 0, position: 4, keyBytes: 8, valueBytes: 12 } as const
export const elementBytes = 16

/** The flag of a leaf element whose value is a bucket: its root page, a sequence number, and for root 0 an inline page. */
export const bucketFlag = 1
export const bucketHeaderBytes = 16

/** FNV-1a, 64 bits. */
export function metaChecksum(page: Buffer): bigint {
  let hash = 0xcbf29ce484222325n
  for (const byte of page.subarray(pageHeaderBytes, metaField.checksum))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n)
  return hash
}

import { isClusterError } from '@cluster/prelude'
import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { readSnapshot } from '../../src/backups.ts'
import { createStoresRestorer, snapshotParts } from '../../src/replica/store-machine.ts'
import { etcdSnapshot } from '../etcd-fixture.ts'
import { memoryFile } from '../memory-file.ts'

const pageBytes = 4096
/** Without the checksum, which would refuse every change before a page is read. */
const backend = etcdSnapshot.subarray(0, -32)
const pageCount = backend.length / pageBytes
const pageAt = (id: number): string =>
  backend.toString('latin1', id * pageBytes, (id + 1) * pageBytes).replace(/\0+$/, '')

// The first byte chooses a page, and the rest replaces its start. A shifted file would fail at its first page.
fuzz(import.meta.url, {
  examples: Array.from({ length: pageCount }, (_, id) => String.fromCharCode(id) + pageAt(id)),
  words: ['\xff\xff\xff\xff', '\x01\x00', '\x02\x00', '\x00\x00\x00\x00\x00\x00\x00\x00', '_', 't'],
  check: (input) => {
    const file = Buffer.from(backend)
    file.write(input.slice(1), ((input.charCodeAt(0) || 0) % pageCount) * pageBytes, 'latin1')
    let stores: ReturnType<ReturnType<typeof readSnapshot>['load']>
    try {
      stores = readSnapshot(memoryFile(file), { allowsMissingDigest: true }).load()
    } catch (error) {
      if (!isClusterError(error) || !/damaged-backup|unknown-snapshot/.test(error.code)) throw error
      return error.message.replace(/\d+/g, '')
    }
    // A member can start from whatever is accepted.
    const restorer = createStoresRestorer()
    for (const part of snapshotParts(stores)) restorer.add(part)
    expect(restorer.finish().mvcc.revision).toBe(stores.mvcc.revision)
    return `${stores.mvcc.stats.keys} keys`
  },
})

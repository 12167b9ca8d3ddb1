import { isClusterError } from '@cluster/prelude'
import type { MemoryDisk } from '@cluster/testing/memory-disk'
import { fuzz } from '@cluster/testing/support/fuzz'
import { inspectLog } from '@cluster/wal'
import { expect } from 'vitest'
import { crc32 } from '../../src/crc32.ts'
import { toDataView } from '../../src/payload.ts'
import { headerBytes, recordMagic } from '../../src/record.ts'
import { segmentChecksumSeed } from '../../src/walk.ts'
import { contentOf, entries, logOf, open, putSnapshot, textOf } from '../history.ts'

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

const { disk, log } = logOf(20)
await putSnapshot(disk, 10, 1)
log.append({ entries: entries(21, 24, 2), hardState: { term: 2, votedFor: 'abc', commit: 20 } })
log.sync()
log.close()
const logFile = `/data/log/${disk
  .list('/data/log')
  .filter((name) => name.endsWith('.log'))
  .at(-1)}`
const snapshotFile = `/data/snapshots/${disk.list('/data/snapshots').at(-1)}`
const written = [...entries(1, 20, 1), ...entries(21, 24, 2)].map(textOf).join('\n')

/** The directory with another content in one of its files. */
function withFile(path: string, bytes: Uint8Array): MemoryDisk {
  const changed = disk.fork()
  changed.damage(path, () => bytes)
  return changed
}

/** What the snapshot's file begins with; everything else is tried as a segment. */
const snapshotStart = latin1(disk.content(snapshotFile)).slice(0, 4)

/** With checksums that fit, so that what they protect is read: a segment that a wrong program wrote. */
function sealed(segment: Buffer): Buffer {
  const bytes = Buffer.from(segment)
  const view = toDataView(bytes)
  const seed = segmentChecksumSeed(bytes.toString('hex', headerBytes, headerBytes + 8))
  for (let at = bytes.indexOf(recordMagic); at >= 0; at = bytes.indexOf(recordMagic, at + 8)) {
    if (at % 8 !== 0 || at + headerBytes > bytes.length) continue
    const payloadAt = at + headerBytes
    const payloadEnd = Math.min(bytes.length, payloadAt + view.getUint32(at + 8, true))
    view.setUint32(at + 12, crc32(bytes, payloadAt, payloadEnd, at === 0 ? 0 : seed), true)
    view.setUint32(at + 28, crc32(bytes, at, at + 28, at === 0 ? 0 : seed), true)
  }
  return bytes
}

/** Opens it, reads all entries, and goes on writing; or the code of the refusal. */
function tryOpen(changed: MemoryDisk): readonly string[] | string {
  // Looking never throws, whatever there is.
  inspectLog(changed.fork(), '/data')
  try {
    const { log, recovered } = open(changed)
    const found = contentOf(recovered).entries
    const { term } = recovered.hardState
    log.append({ entries: entries(log.lastIndex + 1, log.lastIndex + 2, Math.max(term, 9)) })
    log.sync()
    log.close()
    expect(contentOf(open(changed.fork()).recovered).entries.length).toBeGreaterThanOrEqual(2)
    return found
  } catch (error) {
    if (!isClusterError(error) || !error.code.startsWith('wal/') || error.code === 'wal/broken') throw error
    expect(error.hint).toBeDefined()
    return `${error.code} ${error.message.replace(/^.*?: |\d+/g, '')}`
  }
}

fuzz(import.meta.url, {
  examples: [latin1(disk.content(logFile)), latin1(disk.content(snapshotFile))],
  words: ['\0'.repeat(8), '\0'.repeat(512), '\xff\xff\xff\xff', '\xc7\x4c\x6f\x01'],
  check: (input) => {
    if (input.startsWith(snapshotStart)) return String(tryOpen(withFile(snapshotFile, Buffer.from(input, 'latin1'))))
    // As long as it was: another size alone is refused.
    const { length } = disk.content(logFile)
    const bytes = Buffer.from(input.slice(0, length).padEnd(length, '\0'), 'latin1')
    const found = tryOpen(withFile(logFile, bytes))
    // Nothing that was never written, and nothing missing in between.
    if (typeof found !== 'string') expect(written).toContain(found.join('\n'))
    const foundSealed = tryOpen(withFile(logFile, sealed(bytes)))
    return typeof foundSealed === 'string' ? foundSealed : `opened with ${foundSealed.length}`
  },
})

/** A machine's copies of large files, in memory. */
import type { LargeFileStorage } from '@cluster/fleet'
import { readBytes } from '@cluster/http'
import { sha256Hex } from '@cluster/rollout'

/** The storage of a test machine, with the means to fill its disk and to damage a copy. */
export type MemoryLargeFiles = LargeFileStorage & {
  /** The copies by their name. Put other bytes under a name to damage that copy. */
  readonly copies: Map<string, Uint8Array>
  /** What `freeBytes` reports. */
  availableBytes: number
  /** How many copies are being written. */
  partialCount: number
}

const chunkBytes = 256 * 1024

/** Creates a storage without files, on a disk of 100 GiB. */
export function createMemoryLargeFiles(): MemoryLargeFiles {
  const intact = new WeakSet<Uint8Array>()
  const storage: MemoryLargeFiles = {
    copies: new Map(),
    availableBytes: 100 * 2 ** 30,
    partialCount: 0,
    list: async () => [...storage.copies.keys()],
    freeBytes: async () => storage.availableBytes,
    async verify(sha256) {
      const bytes = storage.copies.get(sha256)
      if (bytes !== undefined && (intact.has(bytes) || sha256Hex(bytes) === sha256)) return bytes.length
      storage.copies.delete(sha256)
      return undefined
    },
    async *read(sha256, offset, lengthBytes) {
      const range = storage.copies.get(sha256)?.subarray(offset, offset + lengthBytes)
      if (range === undefined) throw new Error('ENOENT: no such file or directory')
      for (let at = 0; at < range.length; at += chunkBytes) yield range.subarray(at, at + chunkBytes)
    },
    async create() {
      const chunks: Uint8Array[] = []
      let isOpen = true
      storage.partialCount++
      return {
        append: async (bytes) => void chunks.push(new Uint8Array(bytes)),
        async commit(sha256) {
          const bytes = await readBytes(inTurn(chunks), { sizeBytesMax: Infinity })
          if (sha256Hex(bytes) !== sha256) return false
          intact.add(bytes)
          storage.copies.set(sha256, bytes)
          return true
        },
        async discard() {
          if (isOpen) storage.partialCount--
          isOpen = false
        },
      }
    },
    remove: async (sha256) => void storage.copies.delete(sha256),
  }
  return storage
}

async function* inTurn(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

/** Hashes the files that are too large for the store. A revision names them, and its client uploads them in parts. */
import { ok } from '@cluster/prelude'
import { holdsPrivateKey } from '@cluster/unit-file/internal'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import type { SourceLine } from './problem.ts'
import type { FileContent, FileDigest, FileStream } from './source-tree.ts'

/** A file that is uploaded to the members' disks. */
export type LargeFile = Pick<FileStream, 'readAt'> & {
  /** In the application's directory. For an archive, the directory whose files it holds, with a slash at its end. */
  readonly path: string
  readonly sizeBytes: number
  /** The line that names it. */
  readonly at: SourceLine
}

type Hasher = { update(bytes: Uint8Array): unknown; digest(): Uint8Array }

/** As in git, a file with a NUL among its first 8,000 bytes is binary. */
const sniffedBytes = 8000
/** Longer than the mark of any private key, so that one which spans two chunks is found. */
const overlapBytes = 256

/**
 * Hashes a file from its chunks, which may share a buffer. Only a text is searched for a private key: programs hold the
 * test keys of their TLS libraries, and a compressed file would hide one anyway.
 *
 * @param hasher a SHA-256, such as the faster one of `node:crypto`
 */
export function digestChunks(chunks: Iterable<Uint8Array>, hasher: Hasher = sha256.create()): FileDigest {
  let isText: boolean | undefined
  let hasKey = false
  let tail: readonly number[] = []
  for (const chunk of chunks) {
    hasher.update(chunk)
    isText ??= !chunk.subarray(0, sniffedBytes).includes(0)
    if (!isText || hasKey) continue
    hasKey = holdsPrivateKey(Uint8Array.of(...tail, ...chunk.subarray(0, overlapBytes))) || holdsPrivateKey(chunk)
    tail = [...chunk.subarray(-overlapBytes)]
  }
  return { sha256: bytesToHex(hasher.digest()), holdsPrivateKey: hasKey }
}

const chunkBytes = 1024 * 1024

/** The stream of a file that is in memory. */
export const streamOfContent = (read: () => FileContent): FileStream => ({
  digest() {
    const content = read()
    if (!content.ok) return content
    const chunkAt = (_: unknown, at: number) => content.value.subarray(at * chunkBytes, (at + 1) * chunkBytes)
    return ok(digestChunks(Array.from({ length: Math.ceil(content.value.length / chunkBytes) }, chunkAt)))
  },
  readAt(offset, into) {
    const content = read()
    if (!content.ok) return content.error
    into.set(content.value.subarray(offset, offset + into.length))
    return undefined
  },
})

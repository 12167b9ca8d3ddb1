/**
 * The file that `etcdctl snapshot save` writes: a dump of the whole store, v2 and v3, with a SHA-256 at its end. Format:
 * docs/formats/saved-snapshot.md.
 */
import { createHash } from 'node:crypto'
import * as v from 'valibot'
import type { StoreDump } from './dump.ts'
import { damagedBackup, digestBytes, type InputFile, verifyDigest } from './input-file.ts'

const magic = Buffer.from('kvd snapshot 1\n')
/** etcdctl refuses a file unless its size is a multiple of this, plus the digest. */
export const snapshotBlockBytes = 512

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const headSchema = v.object({ index: count, term: count, version: count, revision: count, keys: count })

/** A dump, with the revision and the number of keys of its v3 part. */
export type SavedSnapshot = StoreDump & { readonly revision: number; readonly keys: number }

/** Yields the bytes of the file, the digest last. The dump's first part is read at the first `next`. */
export function* encodeSnapshotFile({ parts, ...head }: SavedSnapshot): Generator<Uint8Array, void> {
  const hash = createHash('sha256')
  let size = 0
  const hashed = (...pieces: readonly Uint8Array[]): Uint8Array => {
    const bytes = Buffer.concat(pieces)
    hash.update(bytes)
    size += bytes.length
    return bytes
  }
  const json = Buffer.from(JSON.stringify(head))
  let before = [magic, lengthOf(json.length), json]
  for (const part of parts) {
    if (part.length === 0) continue
    yield hashed(...before, lengthOf(part.length), part)
    before = []
  }
  yield hashed(...before, lengthOf(0))
  yield hashed(Buffer.alloc((snapshotBlockBytes - (size % snapshotBlockBytes)) % snapshotBlockBytes))
  yield hash.digest()
}

function lengthOf(length: number): Buffer<ArrayBuffer> {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(length)
  return bytes
}

export const isSnapshotFile = (file: InputFile): boolean =>
  file.sizeBytes >= magic.length && file.read(0, magic.length).equals(magic)

/**
 * Checks a file's digest and reads its head. The parts are read as they are iterated.
 *
 * @throws KvServerError `kv-server/damaged-backup`
 */
export function decodeSnapshotFile(file: InputFile): SavedSnapshot & { readonly digest: Buffer } {
  const digest = verifyDigest(file)
  const parts = readFrames(file)
  const head = v.safeParse(v.pipe(v.string(), v.parseJson(), headSchema), parts.next().value?.toString())
  if (!head.success) throw damagedBackup(file.path, 'its head is invalid')
  return { ...head.output, parts, digest }
}

function* readFrames(file: InputFile): Generator<Buffer, undefined> {
  for (let at = magic.length; ; ) {
    const length = file.read(at, 4).readUInt32BE()
    if (length === 0) return
    if (at + 4 + length > file.sizeBytes - digestBytes) throw damagedBackup(file.path, 'a part is cut off')
    yield file.read(at + 4, length)
    at += 4 + length
  }
}

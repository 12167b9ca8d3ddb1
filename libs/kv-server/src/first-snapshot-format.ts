/** Reads the snapshots that kvd saved before it wrote etcd's format. Format: docs/formats/saved-snapshot.md. */
import * as v from 'valibot'
import type { StoreDump } from './dump.ts'
import { damagedBackup, digestBytes, type InputFile, verifyDigest } from './input-file.ts'

const magic = Buffer.from('kvd snapshot 1\n')

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const headSchema = v.object({ index: count, term: count, version: count, revision: count, keys: count })

/** A dump, with the revision and the number of keys of its v3 part. */
type SavedSnapshot = StoreDump & { readonly revision: number; readonly keys: number }

export const isFirstFormat = (file: InputFile): boolean =>
  file.sizeBytes >= magic.length && file.read(0, magic.length).equals(magic)

/**
 * Checks a file's digest and reads its head. The parts are read as they are iterated.
 *
 * @throws KvServerError `kv-server/damaged-backup`
 */
export function decodeFirstFormat(file: InputFile): SavedSnapshot & { readonly digest: Buffer } {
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

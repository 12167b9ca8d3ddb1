/** Reads local unit files. The calls are synchronous, because loading `fs/promises` takes longer than the reads. */
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { getOrCreate, tryOrUndefined } from '@cluster/prelude'
import { selectDropIns } from '@cluster/unit-file/internal'
import type { UnitFileReader } from '../files/read-unit-files.ts'
import type { FileReadResult, FoundDropIn } from '../files/unit-argument.ts'
import { classifyFileError, unreadable } from './file-error.ts'

/** Size limit of a unit file, in bytes. By default the store's own limit is much lower. */
export const unitFileBytesMax = 4 * 1024 * 1024

/** Creates a reader that resolves relative paths against `folder`. */
export function createFileReader(folder: string): UnitFileReader {
  const listings = new Map<string, readonly string[]>()
  /** Lists a directory; empty if unreadable. Cached, because all units of a folder need the same listing. */
  const list = (path: string): readonly string[] =>
    getOrCreate(listings, path, () => tryOrUndefined(() => readdirSync(path)) ?? [])
  return {
    read: async (path) => readUnit(resolve(folder, path)),
    dropIns: async (path) => readDropIns(resolve(folder, path), path, list),
    exists: async (path) => tryOrUndefined(() => statSync(resolve(folder, path))) !== undefined,
    openDirectory: async (path) => (await import('./source-tree.ts')).openDirectory(resolve(folder, path)),
    readProjectName: async ({ name, tree }, file, isFileNamed) =>
      (await import('./compose-name.ts')).readProjectName({ directory: tree, directoryName: name, file, isFileNamed }),
    glob: async (pattern) => (await import('./glob-files.ts')).globFiles(pattern, folder),
  }
}

/** @param asNamed the path as the user typed it, for messages */
function readDropIns(path: string, asNamed: string, list: (path: string) => readonly string[]): readonly FoundDropIn[] {
  const beside = dirname(path)
  const ofType = `${path.slice(path.lastIndexOf('.'))}.d`
  const folders = list(beside).filter((name) => `.${name}`.endsWith(ofType))
  if (folders.length === 0) return []
  const files = folders.flatMap((name) => list(join(beside, name)).map((file) => `${name}/${file}`))
  return selectDropIns(files, basename(path)).map(({ path: place, isOwn }) => ({
    path: join(dirname(asNamed), place),
    isOwn,
    file: readDropIn(join(beside, place)),
  }))
}

/** A symlink to /dev/null masks a lower-priority drop-in of the same name, and counts as empty. */
function readDropIn(path: string): FileReadResult {
  const isMask = tryOrUndefined(() => realpathSync(path)) === '/dev/null'
  return isMask ? { kind: 'text', text: '' } : readUnit(path)
}

function readUnit(path: string): FileReadResult {
  try {
    const found = statSync(path)
    if (found.isDirectory()) return unreadable('it is a folder', 'name the files in it, such as FOLDER/*.service')
    if (!found.isFile()) return unreadable('it is not a regular file', 'name a file with the text of a unit')
    if (found.size > unitFileBytesMax) return tooLarge(found.size)
    return decode(readFileSync(path))
  } catch (error) {
    return classifyFileError(error)
  }
}

function decode(bytes: Uint8Array): FileReadResult {
  if (bytes.length > unitFileBytesMax) return tooLarge(bytes.length)
  try {
    return { kind: 'text', text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes) }
  } catch {
    return unreadable('it is not text in UTF-8', 'save it as plain UTF-8 text')
  }
}

export const tooLarge = (bytes: number) =>
  unreadable(
    `it has ${bytes} bytes, and a unit has at most ${unitFileBytesMax}`,
    'check that it is the right file; keep data out of unit files',
  )

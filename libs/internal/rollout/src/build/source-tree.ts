/** The directory that a revision is built from. Only the files that units need are read. */

import { listDirectories, ok, type Result } from '@cluster/prelude'
import { type IgnoreFile, isSkippedName } from '@cluster/unit-file/internal'

/** Why a file cannot be used, and what to do. */
export type FileRefusal = { readonly why: string; readonly remedy: string }

/** The bytes of a file, or the reason why it cannot be used. */
export type FileContent = Result<Uint8Array, FileRefusal>

/** The permission bits and the numeric `UID:GID`. They matter only in a writable mount. */
type Attributes = { readonly mode: number; readonly owner: string }

/** The SHA-256 of a file in hex digits, and whether it is a text with a private key. */
export type FileDigest = { readonly sha256: string; readonly holdsPrivateKey: boolean }

/** Reads a file without holding it in memory. */
export type FileStream = {
  /** Reads the file once, in pieces. `digestChunks` computes the result. */
  readonly digest: () => Result<FileDigest, FileRefusal>
  /** Fills `into` with the bytes from `offset` on. Returns the reason if it cannot, as when the file has shrunk. */
  readonly readAt: (offset: number, into: Uint8Array) => FileRefusal | undefined
}

/** What a path leads to, after symbolic links. */
export type SourceEntry =
  | {
      readonly kind: 'file'
      readonly sizeBytes: number
      /** Reads the whole file. */
      readonly read: () => FileContent
      /** Used for a file above 1 MiB. Without it, such a file is read whole too. */
      readonly stream?: FileStream | undefined
      readonly isExecutable?: boolean | undefined
      /** The path of the file, or of a directory above it, that other users may not read. */
      readonly privateAt?: string | undefined
      readonly attributes?: Attributes | undefined
      /** Its path in the tree without links, if that is another one. */
      readonly realPath?: string | undefined
    }
  | {
      readonly kind: 'directory'
      readonly names: readonly string[]
      readonly attributes?: Attributes | undefined
      readonly realPath?: string | undefined
    }
  /** A link to /dev/null, which disables a unit or a drop-in. */
  | { readonly kind: 'masked' }
  /** A special file, a link that leaves the directory or loops, a directory that cannot be read. */
  | ({ readonly kind: 'unusable' } & FileRefusal)

/** A directory. Paths are relative, and `''` is the directory itself. */
export type SourceTree = {
  /** Returns `undefined` if nothing has this path. */
  readonly get: (path: string) => SourceEntry | undefined
  /** Reads the patterns of git that apply to the directory, and are not in it. */
  readonly outerIgnoreFiles?: (() => readonly IgnoreFile[]) | undefined
}

/** A directory in memory, from the contents of its files by path. */
export function createSourceTree(files: Readonly<Record<string, string | Uint8Array | SourceEntry>>): SourceTree {
  const entries = new Map<string, SourceEntry>()
  for (const [path, file] of Object.entries(files)) {
    const bytes = typeof file === 'string' ? new TextEncoder().encode(file) : file
    entries.set(path, 'kind' in bytes ? bytes : { kind: 'file', sizeBytes: bytes.length, read: () => ok(bytes) })
  }
  for (const [path, names] of listDirectories(Object.keys(files))) entries.set(path, { kind: 'directory', names })
  return entries
}

/** A walk ends here, because links can make a small directory very large. */
const entriesMax = 20_000

const tooMany: SourceEntry = {
  kind: 'unusable',
  why: `the directory has more than ${entriesMax} entries`,
  remedy: 'keep only the units and their files in the directory',
}

export type FoundEntry = { readonly path: string; readonly entry: SourceEntry }

/** The entry at `start` and all below it, sorted, without those that `isSkipped` names. */
export function walkTree(
  tree: SourceTree,
  start: string,
  isSkipped: (name: string, directory: string) => boolean = isSkippedName,
): readonly FoundEntry[] {
  const found: FoundEntry[] = []
  const open = [start]
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    if (found.length >= entriesMax) return [{ path: start, entry: tooMany }]
    const entry = tree.get(path)
    if (entry !== undefined) found.push({ path, entry })
    const names = entry?.kind === 'directory' ? entry.names.toSorted().reverse() : []
    for (const name of names) if (!isSkipped(name, path)) open.push(path === '' ? name : `${path}/${name}`)
  }
  return found
}

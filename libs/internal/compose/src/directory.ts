/** The project's directory, and the paths that a Compose file names in it. */

import { listDirectories, ok, type Result } from '@cluster/prelude'
import type { IgnoreFile } from '@cluster/unit-file/internal'

/** Why an entry cannot be used, and what to do. */
type Refusal = { readonly why: string; readonly remedy: string }

/** What a path leads to, after symbolic links. */
export type DirectoryEntry =
  | {
      readonly kind: 'file'
      readonly sizeBytes: number
      /** Reads the whole file. */
      readonly read: () => Result<Uint8Array, Refusal>
      /** The path of the file, or of a directory above it, that other users may not read. */
      readonly privateAt?: string | undefined
      /** Its path without links, if that is another one. */
      readonly realPath?: string | undefined
    }
  | { readonly kind: 'directory'; readonly names: readonly string[]; readonly realPath?: string | undefined }
  /** A link to /dev/null. */
  | { readonly kind: 'masked' }
  | ({ readonly kind: 'unusable' } & Refusal)

/** A directory. Paths are relative, and `''` is the directory itself. A `SourceTree` of `@cluster/rollout` is one. */
export type ProjectDirectory = {
  /** Returns `undefined` if nothing has this path. */
  readonly get: (path: string) => DirectoryEntry | undefined
  /** Reads the patterns of git that apply to the directory, and are not in it. */
  readonly outerIgnoreFiles?: (() => readonly IgnoreFile[]) | undefined
}

/** A directory in memory, from the texts of its files by path. */
export function createProjectDirectory(files: Readonly<Record<string, string>>): ProjectDirectory {
  const entries = new Map<string, DirectoryEntry>()
  for (const [path, text] of Object.entries(files)) {
    const bytes = new TextEncoder().encode(text)
    entries.set(path, { kind: 'file', sizeBytes: bytes.length, read: () => ok(bytes) })
  }
  for (const [path, names] of listDirectories(Object.keys(files))) entries.set(path, { kind: 'directory', names })
  return entries
}

/** The size limit of a Compose file, an env file and a Dockerfile. */
export const textBytesMax = 1024 * 1024

/** Reads a file that is known to exist. A link to /dev/null is empty. */
export function readBytes(entry: DirectoryEntry, bytesMax: number): Result<Uint8Array, Refusal> {
  if (entry.kind === 'masked') return ok(new Uint8Array())
  if (entry.kind === 'file' && entry.sizeBytes <= bytesMax) return entry.read()
  const why = entry.kind === 'directory' ? 'it is a directory' : `it has more than ${bytesMax / 1024} KiB`
  return { ok: false, error: entry.kind === 'unusable' ? entry : { why, remedy: 'name another file' } }
}

/** `project`: relative to the directory, which is `''`. `host`: absolute. */
export type ResolvedPath = { readonly kind: 'project' | 'host'; readonly path: string } | { readonly kind: 'outside' }

/** Normalizes a path of a Compose file. `~` is root's home, because root runs the containers. */
export function resolvePath(written: string): ResolvedPath {
  const path = written.replace(/^~(?=\/|$)/, '/root')
  const isAbsolute = path.startsWith('/')
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..' && parts.pop() === undefined && !isAbsolute) return { kind: 'outside' }
    if (!['', '.', '..'].includes(part)) parts.push(part)
  }
  return isAbsolute ? { kind: 'host', path: `/${parts.join('/')}` } : { kind: 'project', path: parts.join('/') }
}

export const joinPath = (directory: string, name: string): string => (directory === '' ? name : `${directory}/${name}`)

/** Reads a directory on disk. Every command that takes a directory or a Quadlet file sees it through this module. */
import { createHash } from 'node:crypto'
import {
  closeSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  realpathSync,
  type Stats,
  statSync,
} from 'node:fs'
import { basename, join, relative, resolve } from 'node:path'
import { err, getOrCreate, ok, tryOrUndefined } from '@cluster/prelude'
import { digestChunks, type FileContent, type FileStream, type SourceEntry } from '@cluster/rollout'
import type { LocalDirectory } from '../files/read-unit-files.ts'
import { classifyFileError } from './file-error.ts'
import { readOuterIgnoreFiles } from './ignore-files.ts'

const missing = { why: 'there is no such file or directory', remedy: 'check the name, or the directory you are in' }

/**
 * Opens a directory; `undefined` if the path leads to none. Each file is read at most once, so a revision is consistent
 * with what was checked. A link that leaves the directory, or leads into `.git`, is an `unusable` entry.
 */
export function openDirectory(path: string): LocalDirectory | undefined {
  const directory = resolve(path)
  if (tryOrUndefined(() => statSync(directory))?.isDirectory() !== true) return undefined
  const root = realpathSync(directory)
  const entries = new Map<string, SourceEntry | undefined>()
  return {
    name: basename(directory),
    realPath: root,
    tree: {
      get: (file) => getOrCreate(entries, file, () => readEntry(root, file)),
      outerIgnoreFiles: () => readOuterIgnoreFiles(root),
    },
  }
}

/** The permission bits, and the numeric `UID:GID`. */
const attributesOf = ({ mode, uid, gid }: Stats) => ({ mode: mode & 0o7777, owner: `${uid}:${gid}` })

const isInGitDirectory = (path: string): boolean => /(?:^|\/)\.git(?:\/|$)/i.test(path)

function readEntry(root: string, path: string): SourceEntry | undefined {
  try {
    const real = realpathSync(join(root, path))
    if (real === '/dev/null') return { kind: 'masked' }
    const inside = relative(root, real)
    if (inside === '..' || inside.startsWith('../'))
      return refuse(`the link leaves the directory, to ${real}`, 'replace the link by a copy, or remove it')
    if (isInGitDirectory(inside) && !isInGitDirectory(path))
      return refuse(`the link leads to ${inside}, and .git may hold credentials`, 'remove the link')
    const stats = statSync(real)
    const link = inside === path ? {} : { realPath: inside }
    if (stats.isDirectory()) {
      if (needsPackageLinks(root, path, inside))
        return refuse(
          'the packages find their dependencies through links, and links are uploaded as copies',
          'delete node_modules, and install with npm or "pnpm install --node-linker=hoisted"; if an image build installs the packages, add node_modules to .dockerignore',
        )
      const isLoop = parentsOf(path).some((parent) => realpathSync(join(root, parent)) === real)
      return isLoop
        ? refuse('the link leads to a directory that contains it', 'remove the link')
        : { kind: 'directory', names: readdirSync(real), attributes: attributesOf(stats), ...link }
    }
    if (!stats.isFile()) return refuse('it is a socket, a pipe or a device', 'move it out of the directory')
    return { ...fileEntry(root, inside, stats), ...link }
  } catch (error) {
    // A directory lists such a name with replacement characters, under which the file cannot be opened.
    if (path.includes('\ufffd')) return unusable(error) ?? refuse('its name is not valid UTF-8', 'rename it')
    const isLink = tryOrUndefined(() => lstatSync(join(root, path)).isSymbolicLink()) === true
    return (
      unusable(error) ?? (isLink ? refuse('the link leads to no file', 'correct the link, or remove it') : undefined)
    )
  }
}

/**
 * Whether a directory belongs to pnpm's default layout, in which Node finds a package's dependencies beside its real path.
 * A copy would load other versions, or none. The store is refused as a whole, so that its many links give one error.
 */
function needsPackageLinks(root: string, path: string, realPath: string): boolean {
  // A hoisted installation has the store too, but no NAME@VERSION in it.
  if (/(?:^|\/)node_modules\/\.pnpm$/.test(path))
    return readdirSync(join(root, path)).some((name) => name.includes('@'))
  const isInStore = /(?:^|\/)node_modules\/\.[^/]+\/[^/]+\/node_modules\//.test(realPath)
  return isInStore && /(?:^|\/)node_modules\//.test(path) && lstatSync(join(root, path)).isSymbolicLink()
}

/** The directories above a relative path, from the top; `''` is the first. */
const parentsOf = (path: string): readonly string[] =>
  path === '' ? [] : path.split('/').map((_, at, parts) => parts.slice(0, at).join('/'))

function fileEntry(root: string, path: string, stats: Stats): SourceEntry & { kind: 'file' } {
  const { mode, size } = stats
  // The mode of the directory itself does not count: it is often a home directory or a temporary one.
  const closed = parentsOf(path).find((parent) => parent !== '' && (statSync(join(root, parent)).mode & 0o001) === 0)
  let content: FileContent | undefined
  const read = (): FileContent => {
    try {
      return ok(readFileSync(join(root, path)))
    } catch (error) {
      return err(unusable(error) ?? missing)
    }
  }
  return {
    kind: 'file',
    sizeBytes: size,
    read: () => {
      content ??= read()
      return content
    },
    stream: streamOf(join(root, path), size),
    attributes: attributesOf(stats),
    isExecutable: (mode & 0o100) !== 0,
    privateAt: closed ?? ((mode & 0o004) === 0 ? path : undefined),
  }
}

const changed = {
  why: 'it has changed while it was read',
  remedy: 'wait until the file is completely written, and try again',
}

/** A member refuses the upload if the file has changed since the digest. */
function streamOf(path: string, sizeBytes: number): FileStream {
  let found: ReturnType<FileStream['digest']> | undefined
  const digest: FileStream['digest'] = () => {
    try {
      const value = digestChunks(readChunks(path, sizeBytes), createHash('sha256'))
      return statSync(path).size === sizeBytes ? ok(value) : err(changed)
    } catch (error) {
      return err(unusable(error) ?? missing)
    }
  }
  return {
    digest: () => {
      found ??= digest()
      return found
    },
    readAt(offset, into) {
      try {
        return readInto(path, offset, into) === into.length ? undefined : changed
      } catch (error) {
        return unusable(error) ?? missing
      }
    },
  }
}

/** Returns the number of bytes, which is less than fit only at the end of the file. */
function readInto(path: string, offset: number, into: Uint8Array): number {
  const descriptor = openSync(path, 'r')
  try {
    return readSync(descriptor, into, 0, into.length, offset)
  } finally {
    closeSync(descriptor)
  }
}

function* readChunks(path: string, sizeBytes: number): Generator<Uint8Array> {
  const buffer = new Uint8Array(1024 * 1024)
  for (let offset = 0; offset < sizeBytes; offset += buffer.length)
    yield buffer.subarray(0, readInto(path, offset, buffer))
}

const refuse = (why: string, remedy: string) => ({ kind: 'unusable', why, remedy }) as const

/** `undefined` if the error says that the path does not exist. */
function unusable(error: unknown) {
  const found = classifyFileError(error)
  return found.kind === 'unreadable' ? refuse(found.why, found.remedy) : undefined
}

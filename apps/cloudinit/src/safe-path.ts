/**
 * File access for root in directories that other users may control. A path is resolved one name at a time, from open
 * descriptors and with O_NOFOLLOW, so a user who swaps a directory for a symlink at any moment cannot redirect a write.
 * Node has no openat(2); a path below /proc/self/fd/N is resolved relative to descriptor N in the same way.
 */
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  type Stats,
} from 'node:fs'
import { basename, dirname } from 'node:path'

type Directory = {
  readonly descriptor: number
  /** The path without symlinks, for messages. */
  readonly path: string
  /** Whether no other user can rename or replace this directory, one above it, or root's entries in it. */
  readonly isStable: boolean
  /** Whether, in addition, no other user can add entries. /tmp is stable, but not exclusive. */
  readonly isExclusive: boolean
}

/** The limit of the kernel's own path resolution. */
const symlinksMax = 40

const directoryFlags = constants.O_RDONLY | constants.O_DIRECTORY

/** Names in `directory`, also after it has been renamed. */
const pinned = ({ descriptor }: Directory, name: string): string => `/proc/self/fd/${descriptor}/${name}`

/** The user that runs this program counts as root, so that tests need no privileges. */
const isRoots = ({ uid }: Stats): boolean => uid === 0 || uid === process.geteuid?.()

/**
 * Calls `use` with a path that names the file for as long as the call lasts. `use` must not follow a symlink at that
 * path itself. Missing directories are created.
 *
 * @param root prefix of the path; empty for the real root
 * @throws Error if the way leads through a symlink that another user could have put there
 */
export const withCreatedParent = async (root: string, path: string, use: (file: string) => unknown): Promise<void> => {
  await withParent(root, path, createDirectory, (parent) => use(pinned(parent, basename(path))))
}

/** Like `withCreatedParent`, but creates nothing: gives `undefined` if a directory on the way is missing. */
export const withExistingParent = <T>(root: string, path: string, use: (file: string) => T): Promise<T | undefined> =>
  withParent(root, path, undefined, (parent) => use(pinned(parent, basename(path))))

/**
 * Guards a directory whose path is given to another program, which resolves it again. It need not exist yet.
 *
 * @throws Error if another user could replace the directory, or an entry of it
 */
export function refuseSharedDirectory(root: string, path: string): void {
  const opened: number[] = []
  try {
    const { directory, isComplete } = resolveDirectory(root, path, undefined, opened)
    if (isComplete ? directory.isExclusive : directory.isStable) return
    throw new Error(`another user can change ${directory.path}: choose a directory that only root can write to`)
  } finally {
    for (const descriptor of opened) closeSync(descriptor)
  }
}

async function withParent<T>(
  root: string,
  path: string,
  create: typeof createDirectory | undefined,
  use: (parent: Directory) => T,
): Promise<T | undefined> {
  const opened: number[] = []
  try {
    const { directory, isComplete } = resolveDirectory(root, dirname(path), create, opened)
    return isComplete ? await use(directory) : undefined
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replaceAll(/\/proc\/self\/fd\/\d+\//g, '')
    throw error
  } finally {
    for (const descriptor of opened) closeSync(descriptor)
  }
}

/** Opens the directory, or the last one on the way to it that exists. Appends the descriptors to `opened`. */
function resolveDirectory(
  root: string,
  path: string,
  create: typeof createDirectory | undefined,
  opened: number[],
): { readonly directory: Directory; readonly isComplete: boolean } {
  const open = (file: string, flags: number): number => {
    const descriptor = openSync(file, flags)
    opened.push(descriptor)
    return descriptor
  }
  const top: Directory = { descriptor: open(`${root}/`, directoryFlags), path: '', isStable: true, isExclusive: true }
  const below: Directory[] = []
  const names = path.split('/')
  let symlinks = 0
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    if (name === '..') below.pop()
    if (name === '' || name === '.' || name === '..') continue
    const parent = below.at(-1) ?? top
    const [entry, shown] = [pinned(parent, name), `${parent.path}/${name}`]
    const found = lstatSync(entry, { throwIfNoEntry: false })
    if (found?.isSymbolicLink() === true) {
      if (!isRoots(found) || !parent.isExclusive) {
        throw new Error(`${shown} is a link that another user controls: name the folder that it leads to`)
      }
      if (++symlinks > symlinksMax) throw new Error(`${shown} is a loop of links`)
      const target = readlinkSync(entry)
      if (target.startsWith('/')) below.length = 0
      names.unshift(...target.split('/'))
      continue
    }
    if (found === undefined) {
      if (create === undefined) return { directory: parent, isComplete: false }
      create(entry)
    }
    // The entry may have changed since lstat. O_NOFOLLOW and the status of the descriptor are what counts.
    const descriptor = open(entry, directoryFlags | constants.O_NOFOLLOW)
    const status = fstatSync(descriptor)
    const [isShared, isSticky] = [(status.mode & 0o022) !== 0, (status.mode & 0o1000) !== 0]
    const isStable = parent.isStable && isRoots(status) && (!isShared || isSticky)
    below.push({ descriptor, path: shown, isStable, isExclusive: isStable && !isShared })
  }
  return { directory: below.at(-1) ?? top, isComplete: true }
}

const createDirectory = (path: string): void => void mkdirSync(path, { mode: 0o755 })

export type FoundFile = {
  readonly status: Stats
  /** The content of a regular file, unless it is larger than the caller's limit. */
  readonly bytes?: Buffer
  /** Where a symlink leads. */
  readonly target?: string
}

/** Inspects what is at the path, without following a symlink or blocking on a FIFO; `undefined` if nothing is. */
export const inspectFile = (root: string, path: string, sizeBytesMax = 0): Promise<FoundFile | undefined> =>
  withExistingParent(root, path, (file) => {
    const found = lstatSync(file, { throwIfNoEntry: false })
    if (found?.isSymbolicLink() === true) return { status: found, target: readlinkSync(file) }
    if (found?.isFile() !== true) return found && { status: found }
    const descriptor = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
    try {
      const status = fstatSync(descriptor)
      return status.isFile() && status.size <= sizeBytesMax ? { status, bytes: readFileSync(descriptor) } : { status }
    } finally {
      closeSync(descriptor)
    }
  })

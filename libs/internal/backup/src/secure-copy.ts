/**
 * Checks a restored copy before it replaces the data. Anyone with the repository's password can forge a
 * snapshot, so the copy must give no right on this machine that its units lack here. See docs/reference/security.md.
 */
import { lchownSync, readdirSync, readlinkSync, unlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isPathWithin } from '@cluster/prelude'
import { DataFailureError } from './failure.ts'
import type { LocalPlace } from './places.ts'
import { ifPresent, inspect, isRoots, openDirectory, walk, withEntry } from './safe-path.ts'
import { snapshotRoot } from './snapshots.ts'

/** The owner `nobody`. Only `resolveLinks` cares about the owner of a link. */
const nobody = 65_534
const setIdBits = 0o6000
const reportedMax = 20

type CheckedPlace = Pick<LocalPlace, 'name' | 'snapshotPath' | 'path' | 'isMountPoint' | 'excludes' | 'followed'>

/**
 * Refuses a copy that root would be misled by, and takes the privileges out of any other. Owners and permissions stay:
 * they give rights only to the data itself.
 *
 * @param copy the restored data directory, below a directory that only root can enter
 * @returns what it has removed, for the operator
 * @throws `place-unsupported`
 */
export function secureCopy(place: CheckedPlace, copy: string): readonly string[] {
  if (inspect(copy) === undefined)
    throw forged(`the snapshot has no files of ${place.name}, although the snapshot lists that path`)
  refuseWrongType(place, copy)
  for (const pattern of place.followed)
    for (const relative of expandWildcards(place, copy, pattern)) refuseNewExit(place, copy, relative)
  const stripped: string[] = []
  for (const { relative, pinned, status } of walk(copy)) {
    const path = join(place.path, relative)
    if (status.isFile()) {
      if ((status.mode & setIdBits) !== 0) stripped.push(`the setuid or setgid bit of ${path}`)
      // Any chown(2) clears those bits and the file's capabilities, which Node has no other way to reach.
      lchownSync(pinned, -1, -1)
    } else if (status.isBlockDevice() || (status.isCharacterDevice() && status.rdev !== 0)) {
      // The character device 0:0 is none: overlayfs marks a deleted file with it.
      stripped.push(`the device ${path}`)
      unlinkSync(pinned)
    } else if (status.isFIFO() || status.isSocket()) {
      // open(2) of a named pipe blocks. At an `EnvironmentFile=`, that stops systemd itself, for all units.
      stripped.push(`the ${status.isFIFO() ? 'named pipe' : 'socket'} ${path}`)
      unlinkSync(pinned)
    } else if (status.isSymbolicLink() && status.uid === 0) {
      // Otherwise the link would count as the administrator's, if it lies on the way to a data directory of another
      // set.
      const target = readlinkSync(pinned)
      if (innerTarget(place, relative, target) === undefined && !isRootsLink(path, target))
        lchownSync(pinned, nobody, -1)
    }
  }
  const more = stripped.length - reportedMax
  return [...stripped.slice(0, reportedMax).map((text) => text.slice(0, 500)), ...(more > 0 ? [`${more} more`] : [])]
}

const forged = (text: string, remedy = ''): DataFailureError =>
  new DataFailureError({
    kind: 'place-unsupported',
    text,
    hint: `${remedy}the snapshot may be forged; restore an older one: fleetctl data list --snapshots`,
  })

/** A backup saves what is behind a link, so no snapshot of ours has one as a data directory. */
function refuseWrongType({ name, snapshotPath, isMountPoint }: CheckedPlace, copy: string): void {
  const status = inspect(copy)
  const mayBeFile = isPathWithin(snapshotPath, `${snapshotRoot}/path`) && !isMountPoint
  if (status?.isDirectory() || (mayBeFile && status?.isFile())) return
  throw forged(`in the snapshot, ${name} is ${status?.isSymbolicLink() ? 'a link, and ' : ''}not a directory`)
}

/**
 * The paths of the copy that a followed path may name: systemd expands wildcards in `EnvironmentFile=`, and so does a
 * shell. The result may have more paths than glob(3) finds. It lacks regular files, which lead nowhere.
 */
function expandWildcards(place: CheckedPlace, copy: string, pattern: string): readonly string[] {
  const matchesIn = (parent: string, name: string): readonly string[] => {
    const pieces = name.replace(/[[\\].*/s, '*').split(/[*?]/)
    if (pieces.length === 1) return [name]
    const { inner } = follow(place, copy, parent)
    // The parent leaves the copy already, which `refuseNewExit` judges.
    if (inner === undefined) return [name]
    using directory = ifPresent(() => openDirectory(join(copy, inner)))
    const entries = directory === undefined ? [] : readdirSync(directory.pinned, { withFileTypes: true })
    const [start = '', end = ''] = [pieces[0], pieces.at(-1)]
    const matches = entries
      .flatMap((entry) => (entry.isFile() ? [] : entry.name))
      .filter((each) => each.startsWith(start) && each.endsWith(end))
    if (matches.some((each) => each.includes('\ufffd')))
      throw forged(
        `in the snapshot, a name that is not UTF-8 matches ${join(place.path, pattern)}, and cannot be checked`,
      )
    return matches
  }
  let paths = ['.']
  for (const name of pattern.split('/'))
    paths = paths.flatMap((parent) => matchesIn(parent, name).map((match) => join(parent, match)))
  return paths
}

/**
 * Refuses a link that takes a path which root follows out of the data directory, unless the data directory has that
 * very link now.
 */
function refuseNewExit(place: CheckedPlace, copy: string, relative: string): void {
  const { exit } = follow(place, copy, relative)
  if (exit === undefined || JSON.stringify(exit) === JSON.stringify(follow(place, place.path, relative).exit)) return
  const link = join(place.path, exit.link)
  throw forged(
    `in the snapshot, ${link} is a link to ${exit.target.slice(0, 200)}, and root would follow it when the units start`,
    'if the link is yours, create it on this machine first; otherwise ',
  )
}

/** Where a path leads: to `inner`, a path without links, or out of the tree by a link, with the rest of the path. */
type Destination = {
  readonly inner?: string
  readonly exit?: { readonly link: string; readonly target: string; readonly rest: readonly string[] }
}

/** Resolves a path in the tree at `top`. */
function follow(place: CheckedPlace, top: string, relative: string): Destination {
  let names = relative.split('/')
  for (let count = 1, hops = 0; count <= names.length; count++) {
    const [link, rest] = [names.slice(0, count).join('/'), names.slice(count)]
    const target = targetOf(join(top, link))
    if (target === undefined) continue
    const inner = innerTarget(place, link, target)
    // The swap keeps what the machine has in an excluded path, so the copy does not show where that leads.
    if (inner === undefined || ++hops > 40 || place.excludes.some((each) => isPathWithin(join(inner, ...rest), each)))
      return { exit: { link, target, rest } }
    names = join(inner, ...rest).split('/')
    count = 0
  }
  return { inner: names.join('/') }
}

/** Where a link leads, relative to its data directory; `undefined` unless that is certain to be inside it. */
function innerTarget({ path }: CheckedPlace, link: string, target: string): string | undefined {
  const isAbsolute = target.startsWith(`${path}/`)
  const way = isAbsolute ? target.slice(path.length).replace(/^\/+/, '') : target
  // After a name, `..` depends on whether that name is a link. A name that is not UTF-8 cannot be looked up here.
  if (/^\/|(?:^|\/)\.\.(?:\/|$)|\ufffd/.test(way.replace(/^(?:\.\.?(?:\/|$))+/, ''))) return undefined
  const inner = join(isAbsolute ? '.' : dirname(link), way)
  return /^\.\.(?:\/|$)/.test(inner) ? undefined : inner
}

const targetOf = (path: string): string | undefined =>
  inspect(path)?.isSymbolicLink() ? withEntry(path, (entry) => readlinkSync(entry)) : undefined

function isRootsLink(path: string, target: string): boolean {
  const status = inspect(path)
  return status !== undefined && isRoots(status) && targetOf(path) === target
}

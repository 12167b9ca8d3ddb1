/** Finds the places of a backup set on this machine. */
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { isPathWithin } from '@cluster/prelude'
import type { BackedUpPlace } from '@cluster/rollout'
import { canHoldData, type DataPlace, dataName } from '@cluster/unit-file/internal'
import { DataFailureError } from './failure.ts'
import type { DataContext } from './ports.ts'
import { snapshotPathOf } from './snapshots.ts'
import { mountOf, type VolumeStorage, whyNotLocal } from './storage.ts'
import { isRestoreEntry } from './swap.ts'

/** A place on a local disk. `path` has no links in it, and may not exist. */
export type LocalPlace = {
  readonly kind: 'local'
  readonly name: string
  readonly snapshotPath: string
  readonly path: string
  readonly isMountPoint: boolean
  /** Relative paths that no backup reads and no restore replaces: `BackupExclude=`, and mounts that are not local. */
  readonly excludes: readonly string[]
  /** The other mount points inside it. */
  readonly mounts: readonly string[]
}

/** `no-volume`: the engine has no such volume. `skipped`: it has no data of this machine. */
export type FoundPlace = { readonly isOptional: boolean } & (
  | LocalPlace
  | { readonly kind: 'no-volume'; readonly name: string; readonly snapshotPath: string }
  | { readonly kind: 'skipped'; readonly name: string; readonly snapshotPath: string; readonly reason: string }
)

/** The volumes that have been inspected, by name. An inspection takes too long to repeat it during a pause. */
export type KnownVolumes = Record<string, VolumeStorage>

/** Finds each place of the set, and adds to `volumes`. Throws `place-unsupported`. */
export const findPlaces = (context: DataContext, volumes: KnownVolumes): Promise<readonly FoundPlace[]> =>
  Promise.all(context.set.places.map((place) => findPlace(context, place, volumes)))

async function findPlace(context: DataContext, given: BackedUpPlace, volumes: KnownVolumes): Promise<FoundPlace> {
  const { place } = given
  const name = dataName(place)
  const common = { name, snapshotPath: snapshotPathOf(place), isOptional: given.isOptional === true }
  const storage = volumes[name] ?? (await findStorage(context, place))
  if (storage === undefined) return { ...common, kind: 'no-volume' }
  if (place.kind === 'volume') volumes[name] = storage
  if (storage.kind !== 'directory') {
    if (storage.kind === 'skipped') return { ...common, kind: 'skipped', reason: storage.reason }
    const text = `${name} ${storage.reason}, so its files cannot be reached without a container`
    throw new DataFailureError({ kind: 'place-unsupported', text, hint: excludeHint(name) })
  }
  const path = resolveLinks(storage.path)
  const all = context.host.mounts()
  const reason = whyNotData(path, context.host.root) ?? whyNotLocal(mountOf(path, all)?.type ?? '')
  if (reason !== undefined) return { ...common, kind: 'skipped', reason }
  const inside = all.filter((mount) => mount.path !== path && isPathWithin(mount.path, path))
  const foreign = inside.filter(({ type }) => whyNotLocal(type) !== undefined)
  const excludes = [...given.excludes, ...foreign.map((mount) => mount.path.slice(path.length + 1))]
  const mounts = inside
    .map((mount) => mount.path)
    .filter((at) => !excludes.some((one) => isPathWithin(at, join(path, one))))
  return { ...common, kind: 'local', path, isMountPoint: all.some((mount) => mount.path === path), excludes, mounts }
}

export const excludeHint = (name: string): string => `leave it out with BackupExclude=${name}`

function whyNotData(path: string, root: string): string | undefined {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found !== undefined && !found.isDirectory() && !found.isFile()) return 'is a socket, a pipe or a device'
  return canHoldData(path.slice(root.length)) ? undefined : `leads to ${path}, which belongs to the operating system`
}

async function findStorage(
  { host: { root }, volumes, signal }: DataContext,
  place: DataPlace,
): Promise<VolumeStorage | undefined> {
  if (place.kind === 'path') return { kind: 'directory', path: root + place.path }
  if (place.kind === 'state') {
    // With DynamicUser=, the first is a link to the second. If neither exists, systemd moves the first at the next start.
    const paths = [`${root}/var/lib/${place.name}`, `${root}/var/lib/private/${place.name}`] as const
    return { kind: 'directory', path: paths.find((path) => lstatSync(path, { throwIfNoEntry: false })) ?? paths[0] }
  }
  return volumes.inspect(place, signal)
}

/** Creates a volume as its unit would, so that it has its options. */
export async function createVolume({ set, volumes, signal }: DataContext, name: string): Promise<void> {
  for (const { place, create } of set.places) {
    if (place.kind === 'volume' && dataName(place) === name) await volumes.create(place, create, signal)
  }
}

/** Like realpath(3), but the path and the target of a link need not exist. */
export function resolveLinks(path: string): string {
  if (existsSync(path)) return realpathSync(path)
  const own = join(resolveLinks(dirname(path)), basename(path))
  if (lstatSync(own, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return own
  // Throws on a loop of links.
  statSync(own, { throwIfNoEntry: false })
  return resolveLinks(resolve(dirname(own), readlinkSync(own)))
}

/** Whether a backup of this place would have anything but directories in it. */
export function hasFiles({ path, excludes }: Pick<LocalPlace, 'path' | 'excludes'>): boolean {
  const search = (relative: string): boolean =>
    existsSync(join(path, relative)) &&
    readdirSync(join(path, relative), { withFileTypes: true }).some((entry) => {
      const inner = join(relative, entry.name)
      if (excludes.includes(inner) || isRestoreEntry(inner) || entry.isSocket()) return false
      return !entry.isDirectory() || search(inner)
    })
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true || search('')
}

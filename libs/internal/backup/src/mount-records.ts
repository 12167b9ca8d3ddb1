/**
 * The records of a writable relative mount say which submitted files its data began with. The script that seeds the mount
 * compares the data with them, so they belong to the data: each snapshot has them, and a restore replaces both.
 */
import { appendFileSync, fstatSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { isPathWithin, tryOrUndefined } from '@cluster/prelude'
import { fileSetsDirectory, parseFileRecord, recordsDirectoryOf } from '@cluster/unit-file/internal'
import * as v from 'valibot'
import type { LocalPlace } from './places.ts'
import { ifPresent, inspect, openDirectory, openPlace } from './safe-path.ts'
import { snapshotPathOf, snapshotRoot } from './snapshots.ts'

export const mountRecordsSchema = v.object({
  /** The directory on this machine. It also has the records of the application's other mounts. */
  path: v.string(),
  snapshotPath: v.string(),
  /** The mount, and the paths in it that a restore leaves alone, as the records name them. */
  mount: v.string(),
  excludes: v.array(v.string()),
})

/** Where the records of one mount are. */
export type MountRecords = v.InferOutput<typeof mountRecordsSchema>

/** The other files beside the records, as restic's patterns. They concern only their machine. */
export const otherFilePatterns = ['new', 'tmp', 'lock', 'conflicts', '*.earlier']

/** The records of a data directory; `undefined` unless it is a relative mount. @param root as in `Host` */
export function findMountRecords(root: string, place: LocalPlace): MountRecords | undefined {
  const prefix = `${snapshotPathOf({ kind: 'path', path: fileSetsDirectory })}/`
  if (!place.snapshotPath.startsWith(prefix)) return undefined
  const [application = '', ...inner] = place.snapshotPath.slice(prefix.length).split('/')
  const files = tryOrUndefined(() => realpathSync(root + fileSetsDirectory)) ?? root + fileSetsDirectory
  const mount = join('.', ...inner)
  return {
    path: recordsDirectoryOf(join(files, application)),
    snapshotPath: `${snapshotRoot}/records/${application}`,
    mount,
    excludes: place.excludes.map((relative) => join(mount, relative)),
  }
}

/**
 * Replaces the machine's records of a mount with those that were restored into `staging`. It can be repeated. If the
 * snapshot has none, the script finds none either: it then writes each missing file, and reports each unknown version.
 */
export function installMountRecords(records: MountRecords, staging: string): void {
  const restored = readRecords(records, join(staging, records.snapshotPath))
  ensureDirectory(records.path, 0o700)
  for (const { name, checksum } of readRecords(records, records.path)) {
    if (checksum !== undefined) appendFileSync(join(records.path, `${name}.earlier`), `${checksum}\n`)
    rmSync(join(records.path, name))
  }
  for (const { name, text } of restored) writeFileAtomicSync(join(records.path, name), text, { mode: 0o600 })
}

/** A path has at most 4096 bytes. */
const recordBytesMax = 8192

/** A snapshot may be forged, so only regular files count that are records of paths in this mount. */
function readRecords({ mount, excludes }: MountRecords, directory: string) {
  using opened = ifPresent(() => openDirectory(directory))
  const isRestored = (path: string): boolean =>
    isPathWithin(path, mount) && !excludes.some((each) => isPathWithin(path, each))
  return (opened === undefined ? [] : readdirSync(opened.pinned)).flatMap((name) => {
    if (!name.endsWith('.record') || !inspect(join(directory, name))?.isFile()) return []
    using file = openPlace(join(directory, name))
    const text = fstatSync(file.descriptor).size > recordBytesMax ? '' : readFileSync(file.pinned, 'utf8')
    const record = parseFileRecord(name, text)
    return record !== undefined && isRestored(record.path) ? { name, text, checksum: record.checksum } : []
  })
}

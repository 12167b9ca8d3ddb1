/** Decides which files of a directory define units. */
import { fleetUnitTypes, hasFleetUnitType } from '../fleet/fleet-name.ts'
import { selectDropIns } from '../systemd/select-drop-ins.ts'
import type { QuadletProblem } from './problem.ts'
import { dropInsFor, isQuadletFile, type QuadletFile } from './translate.ts'

/** The directory of a relative path, with a trailing slash; empty at the top. */
export const directoryOf = (path: string): string => path.slice(0, path.lastIndexOf('/') + 1)

export const fileNameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

const isUnitName = (name: string): boolean => isQuadletFile(name) || hasFleetUnitType(name)

/** Whether a path is `NAME.TYPE.d/*.conf` or `TYPE.d/*.conf`, for a type of systemd or of Quadlet. */
export const isDropInPath = (path: string): boolean =>
  isUnitName(`.${/([^/]+)\.d\/[^/]+\.conf$/.exec(path)?.[1] ?? ''}`)

/** Whether the search for units skips a directory or file of this name. */
export const isSkippedName = (name: string): boolean => /^\.|^node_modules$|\.(?:wants|requires|upholds)$/.test(name)

/** Whether a relative path has the name of a unit file, a Quadlet file or a drop-in. */
export const isUnitSourcePath = (path: string): boolean =>
  !path.split('/').some(isSkippedName) && (isDropInPath(path) || (isUnitName(path) && !path.includes('.d/')))

/**
 * The files that define units, in subdirectories too. A directory that a unit mounts, builds or names in `File=` is
 * content, whatever its files are called.
 */
export function selectUnitSources<File extends QuadletFile>(files: readonly File[]): readonly File[] {
  const named = files.filter((file) => isUnitSourcePath(file.path) && !hasOtherFormat(file))
  const contents = named.flatMap(({ path, text }) => {
    const own = directoryOf(isDropInPath(path) ? directoryOf(path).slice(0, -1) : path)
    const mounted = [...text.matchAll(/^\s*(?:Volume\s*=\s*|Mount\s*=.*\b(?:source|src)=)\.\/([^:,\n]+)/gm)]
    // A build's `File=` names the Containerfile, whose directory is the usual context.
    const built = path.endsWith('.build')
      ? [...text.matchAll(/^\s*(?:File\s*=\s*(?:\.\/)?(.+)\/|SetWorkingDirectory\s*=\s*(?:\.\/)?(.+))/gm)]
      : []
    const beside = [...mounted, ...built].map(([, one, other]) => `${own}${(one ?? other ?? '').trim()}`)
    const shipped = [...text.matchAll(/^\s*File\s*=(.*)/gm)].flatMap(([, paths = '']) => paths.trim().split(/\s+/))
    return [...beside, ...shipped.map((each) => each.replace(/^\.\//, ''))]
      .map((each) => each.replace(/\/*$/, '/'))
      .filter((directory) => !path.startsWith(directory))
  })
  return named
    .filter(({ path }) => !contents.some((directory) => path.startsWith(directory)))
    .sort((one, other) => (one.path < other.path ? -1 : 1))
}

/** Meson's build files, the files of systemd-networkd and avahi's XML have the same suffixes as units. */
const hasOtherFormat = ({ path, text }: QuadletFile): boolean =>
  fileNameOf(path) === 'meson.build'
    ? !text.includes('[Build]')
    : (path.endsWith('.network') && /^\[Match\]/m.test(text)) || text.startsWith('<?xml')

/** Warns of unit files whose type no machine takes from a cluster. */
export const findIgnoredUnitFiles = (paths: readonly string[]): readonly QuadletProblem[] =>
  paths
    .filter((path) => /\.(?:target|slice|swap|scope)$/.test(path) && !path.split('/').some(isSkippedName))
    .map((path) => {
      const message = `the file is left out: a cluster runs only units of the types ${fleetUnitTypes.join(', ')}`
      const remedy = 'install it on the machines if a unit requires it'
      return { severity: 'warning', kind: 'ignored-unit', path, line: 1, message, remedy }
    })

/** systemd's drop-ins for the unit `name` that is made from the file `path`: those beside it or in a parent. */
export function systemdDropInsOf(files: readonly QuadletFile[], name: string, path: string): readonly QuadletFile[] {
  const visible = files
    .filter((file) => isDropInPath(file.path))
    .map((file) => ({ file, base: directoryOf(directoryOf(file.path).slice(0, -1)) }))
    .filter(({ base }) => path.startsWith(base))
    .sort((one, other) => one.base.length - other.base.length)
  const byPath = new Map(visible.map(({ file, base }) => [file.path.slice(base.length), file]))
  return byPath.size === 0 ? [] : selectDropIns([...byPath.keys()], name).flatMap((each) => byPath.get(each.path) ?? [])
}

/** podman's and systemd's drop-ins for the unit `name` that is made from the file `path`. */
export const dropInsOf = (files: readonly QuadletFile[], name: string, path: string): readonly QuadletFile[] =>
  dropInsFor(fileNameOf(path), files).concat(systemdDropInsOf(files, name, path))

/** The first line that contains `text`, in a unit's file or else in a drop-in. Line 1 of the file if there is none. */
export function findSourceLine(
  files: readonly QuadletFile[],
  path: string,
  text: string | RegExp,
): { readonly path: string; readonly line: number } {
  const matches = (line: string): boolean => (typeof text === 'string' ? line.includes(text) : text.test(line))
  const own = files.filter((file) => file.path === path)
  const dropIns = files.filter((file) => isDropInPath(file.path))
  const ofUnit = dropIns.filter((file) => file.path.includes(`${fileNameOf(path).replace(/\.\w+$/, '')}.`))
  for (const file of [...own, ...ofUnit, ...dropIns]) {
    const line = file.text.split('\n').findIndex((each) => !/^\s*[#;]/.test(each) && matches(each)) + 1
    if (line > 0) return { path: file.path, line }
  }
  return { path, line: 1 }
}

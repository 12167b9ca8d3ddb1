/** Path manipulation by systemd's rules, without file system access. */
import { byteLength } from '../syntax/byte-text.ts'

const componentBytesMax = 255
const pathBytesMax = 4095

/** Removes repeated and trailing slashes and `.` components, but keeps `..`. A path such as `./` becomes `.`. */
export function simplifyPath(path: string): string {
  if (path === '') return ''
  const parts = path.split('/').filter((part) => part !== '' && part !== '.')
  if (path.startsWith('/')) return `/${parts.join('/')}`
  return parts.length === 0 ? '.' : parts.join('/')
}

/** Whether the path has no `.`, `..` or empty components and is within the kernel's length limits. */
export const isNormalizedPath = (path: string): boolean =>
  path !== '' && !/(?:^|\/)\.\.?(?:\/|$)|\/\//.test(path) && isPathLengthValid(path)

/** Whether the path and each of its components are within the kernel's length limits. */
export const isPathLengthValid = (path: string): boolean =>
  byteLength(path) <= pathBytesMax && path.split('/').every((part) => byteLength(part) <= componentBytesMax)

/** Everything before the last slash; `/` for an entry of the root directory, `''` if there is no slash. */
export function parentPath(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash === 0 ? '/' : path.slice(0, Math.max(slash, 0))
}

/** Everything after the last slash. */
export const baseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

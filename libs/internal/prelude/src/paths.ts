/** Paths as text, without a file system. */
import { getOrCreate } from './maps.ts'

/**
 * Whether a path is `directory` or lies below it. Both are normalized, without a trailing slash, and are relative to the
 * same root, which is written `/` or `.`.
 */
export const isPathWithin = (path: string, directory: string): boolean =>
  directory === '/' || directory === '.' || path === directory || path.startsWith(`${directory}/`)

/** The names in each directory above these relative paths, by the directory's path. `''` is the top, and always listed. */
export function listDirectories(paths: Iterable<string>): ReadonlyMap<string, readonly string[]> {
  const names = new Map([['', new Set<string>()]])
  for (const path of paths) {
    const parts = path === '' ? [] : path.split('/')
    for (const [at, name] of parts.entries())
      getOrCreate(names, parts.slice(0, at).join('/'), () => new Set()).add(name)
  }
  return new Map(Array.from(names, ([path, inside]) => [path, [...inside]]))
}

/** Comparing paths as text, without a file system. */

/**
 * Whether a path is `directory` or lies below it. Both are normalized, without a trailing slash, and are relative to the
 * same root, which is written `/` or `.`.
 */
export const isPathWithin = (path: string, directory: string): boolean =>
  directory === '/' || directory === '.' || path === directory || path.startsWith(`${directory}/`)

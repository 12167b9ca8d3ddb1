/** Expands shell patterns with fast-glob. */
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'
import fastGlob from 'fast-glob'

/** Like a shell, treat an unreadable directory as empty. */
const quiet = { extglob: false, onlyFiles: false, suppressErrors: true }

/**
 * Matches files relative to `folder`. `\` and `!` are escaped: unit names contain them, and fast-glob would treat them
 * as syntax. As in a shell, `**` follows no links to directories, which may form loops.
 */
export async function globFiles(pattern: string, folder: string): Promise<readonly string[]> {
  const options = { cwd: folder, followSymbolicLinks: !pattern.includes('**'), ...quiet }
  const paths = await fastGlob(pattern.replaceAll('\\', '\\\\').replace(/^!/, '\\!'), options)
  return paths.filter((path) => tryOrUndefined(() => statSync(resolve(folder, path)))?.isFile() === true)
}

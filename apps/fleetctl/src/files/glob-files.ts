/** Expands shell patterns with fast-glob. */
import fastGlob from 'fast-glob'

/** Like a shell, treat an unreadable directory as empty. */
const quiet = { extglob: false, onlyFiles: true, suppressErrors: true }

/**
 * Matches files relative to `folder`. `\` and `!` are escaped: unit names contain them, and fast-glob would treat them
 * as syntax.
 */
export const globFiles = (pattern: string, folder: string): Promise<readonly string[]> =>
  fastGlob(pattern.replaceAll('\\', '\\\\').replace(/^!/, '\\!'), { cwd: folder, ...quiet })

/**
 * Says which paths of a directory git ignores. Rules: gitignore(5). No pattern is turned
 * into a regular expression, because a few wildcards would make that backtrack for hours.
 */
import { getOrCreate } from '@cluster/prelude'
import { matchGlob } from '../fleet/go-glob.ts'

/** Patterns from outside the directory that is read. `pathBelow` leads to it from the directory that they apply to. */
export type IgnoreFile = { readonly pathBelow: string; readonly text: string }

type Pattern = { readonly isException: boolean; readonly isForDirectories: boolean; readonly globs: readonly string[] }

const characterClasses: Readonly<Record<string, string>> = {
  alnum: 'a-zA-Z0-9',
  alpha: 'a-zA-Z',
  digit: '0-9',
  lower: 'a-z',
  space: ' \t',
  upper: 'A-Z',
  xdigit: '0-9a-fA-F',
}

function parsePatterns(text: string): readonly Pattern[] {
  return text.split(/\r?\n/).flatMap((line) => {
    const trimmed = line.trimEnd()
    const pattern = (trimmed.endsWith('\\') ? `${trimmed} ` : trimmed).replace(/^!/, '')
    const names = pattern
      .replace(/\[:(\w+):\]/g, (whole, name: string) => characterClasses[name] ?? whole)
      .replace(/(?<!\\)\[!/g, '[^')
      .split('/')
      .filter((name) => name !== '')
    if (line.startsWith('#') || names.length === 0) return []
    const isAnchored = pattern.startsWith('/') || names.length > 1
    // A final `/**` matches what is inside a directory, but not the directory.
    const globs = [...(isAnchored ? [] : ['**']), ...names, ...(names.at(-1) === '**' ? ['*'] : [])]
    return { isException: line.startsWith('!'), isForDirectories: pattern.endsWith('/'), globs }
  })
}

function matchesNames(globs: readonly string[], names: readonly string[]): boolean {
  // `reached[count]`: the globs so far match the first `count` names.
  let reached = [true, ...names.map(() => false)]
  for (const glob of globs) {
    const [before, first] = [reached, reached.indexOf(true)]
    if (first === -1) return false
    reached = before.map((_, count) =>
      glob === '**' ? count >= first : before[count - 1] === true && matchGlob(glob, names[count - 1] ?? ''),
    )
  }
  return reached.at(-1) === true
}

/** Whether the last pattern that matches a path ignores it; `undefined` if none matches. */
function judge(patterns: readonly Pattern[], names: readonly string[], isDirectory: boolean): boolean | undefined {
  const last = patterns.findLast(
    ({ isForDirectories, globs }) =>
      (isDirectory || !isForDirectories) &&
      matchGlob(globs.at(-1) ?? '', names.at(-1) ?? '') &&
      matchesNames(globs, names),
  )
  return last && !last.isException
}

/**
 * Returns whether git ignores a path, by itself or with a directory above it.
 *
 * @param readText returns the text of a file of the directory, or `''`
 * @param outer a later one takes precedence
 */
export function createGitignore(
  readText: (path: string) => string,
  outer: readonly IgnoreFile[],
): (path: string, isDirectory: boolean) => boolean {
  // The user has named the directory, so a file that ignores all of it does not count.
  const above = outer
    .map(({ pathBelow, text }) => ({
      way: pathBelow === '' ? [] : pathBelow.split('/'),
      patterns: parsePatterns(text),
    }))
    .filter(({ way, patterns }) => !way.some((_, depth) => judge(patterns, way.slice(0, depth + 1), true)))
  const own = new Map<string, readonly Pattern[]>()
  const patternsIn = (prefix: string): readonly Pattern[] =>
    getOrCreate(own, prefix, () =>
      ['.git/info/exclude', '.gitignore'].flatMap((name) => parsePatterns(readText(`${prefix}${name}`))),
    )
  const verdicts = new Map<string, boolean>()
  const isIgnored = (path: string, isDirectory: boolean): boolean =>
    path !== '' &&
    getOrCreate(verdicts, path, () => {
      const names = path.split('/')
      if (isIgnored(names.slice(0, -1).join('/'), true)) return true
      const found = [
        ...above.map(({ way, patterns }) => judge(patterns, [...way, ...names], isDirectory)),
        ...names.map((_, depth) =>
          judge(patternsIn([...names.slice(0, depth), ''].join('/')), names.slice(depth), isDirectory),
        ),
      ]
      return found.findLast((verdict) => verdict !== undefined) === true
    })
  return isIgnored
}

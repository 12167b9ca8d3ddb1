/** Reads `.dockerignore`. Rules: Docker's manual, "Build context". */
import { matchGlob } from '@cluster/unit-file/internal'
import type { DirectoryEntry } from '../directory.ts'

/** Returns whether an entry, by its path in the context, is left out with all that is below it. */
export function parseDockerignore(text: string): (path: string, entry: DirectoryEntry) => boolean {
  const rules = text
    .split('\n')
    .filter((line) => !line.startsWith('#'))
    .map((line) => ({
      isException: line.trim().startsWith('!'),
      parts: line
        .trim()
        .replace(/^!\s*/, '')
        .split('/')
        .filter((part) => part !== '' && part !== '.'),
    }))
    .filter(({ parts }) => parts.length > 0)
  return (path, entry) => {
    const names = path.split('/')
    const last = rules.findLastIndex(({ parts }) => overlap(parts, names) === 'match')
    const mayReturn = rules
      .slice(last + 1)
      .some(({ isException, parts }) => isException && overlap(parts, names) === 'below')
    return rules[last]?.isException === false && !(entry.kind === 'directory' && mayReturn)
  }
}

/** `match`: the pattern matches the path or a directory above it. `below`: it may match something inside. */
function overlap(parts: readonly string[], names: readonly string[]): 'match' | 'below' | 'none' {
  const withSkips = (positions: readonly number[]): readonly number[] => {
    const all = new Set(positions)
    for (const position of all) if (parts[position] === '**') all.add(position + 1)
    return [...all]
  }
  let positions = withSkips([0])
  for (const name of names) {
    positions = withSkips(
      positions.flatMap((at) => (parts[at] === '**' ? at : matchGlob(parts[at] ?? '', name) ? at + 1 : [])),
    )
    if (positions.includes(parts.length)) return 'match'
  }
  return positions.length > 0 ? 'below' : 'none'
}

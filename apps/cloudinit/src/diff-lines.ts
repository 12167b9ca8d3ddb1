/** A simple diff: everything from the first to the last differing line, as `- ` and `+ ` lines. */
export function diffLines(before: string, after: string): readonly string[] {
  const [old, next] = [splitLines(before), splitLines(after)]
  let from = 0
  while (from < old.length && from < next.length && old[from] === next[from]) from += 1
  let same = 0
  while (same < old.length - from && same < next.length - from && old.at(-1 - same) === next.at(-1 - same)) same += 1
  return [
    ...old.slice(from, old.length - same).map((line) => `- ${line}`),
    ...next.slice(from, next.length - same).map((line) => `+ ${line}`),
  ]
}

export const splitLines = (text: string): readonly string[] => (text === '' ? [] : text.replace(/\n$/, '').split('\n'))

/** "Did you mean" suggestions, by edit distance. */

export type EditDistanceOptions = {
  /** The cost of transposing two adjacent characters. Default 2, the same as two substitutions. */
  readonly swap?: 1 | 2
  /** Stop early once the distance exceeds this; the result is then not exact. */
  readonly atMost?: number
}

/** The Levenshtein distance between two strings, case-sensitive. */
export function editDistance(
  one: string,
  other: string,
  { swap = 2, atMost = Infinity }: EditDistanceOptions = {},
): number {
  if (Math.abs(one.length - other.length) > atMost) return Math.abs(one.length - other.length)
  let before: number[] = []
  let above = Array.from({ length: other.length + 1 }, (_, column) => column)
  for (let row = 1; row <= one.length; row += 1) {
    const current = [row]
    let least = row
    for (let column = 1; column <= other.length; column += 1) {
      const isSame = one[row - 1] === other[column - 1]
      let cost = Math.min(
        (above[column] ?? 0) + 1,
        (current[column - 1] ?? 0) + 1,
        (above[column - 1] ?? 0) + (isSame ? 0 : 1),
      )
      const isSwapped =
        row > 1 && column > 1 && one[row - 1] === other[column - 2] && one[row - 2] === other[column - 1]
      if (isSwapped) cost = Math.min(cost, (before[column - 2] ?? 0) + swap)
      current.push(cost)
      if (cost < least) least = cost
    }
    // Exit early, with a margin of 1: a transposition can still reach a lower cost from the previous row.
    if (least > atMost + 1) return least
    before = above
    above = current
  }
  return above[other.length] ?? 0
}

/**
 * Suggestions for a mistyped word, ignoring case: the known words that start with it, or else the closest ones within
 * two edits (one for a short word). A transposition counts as one edit, and an extra suffix as two.
 */
export function nearestWords(word: string, known: Iterable<string>): readonly string[] {
  const wanted = word.toLowerCase()
  if (wanted === '') return []
  let atMost = wanted.length < 3 ? 0 : wanted.length < 5 ? 1 : 2
  let near: string[] = []
  for (const candidate of known) {
    const other = candidate.toLowerCase()
    const ending = other.length > 4 && wanted.startsWith(other) ? 2 : Infinity
    const errors = other.startsWith(wanted) ? 0 : Math.min(ending, editDistance(wanted, other, { swap: 1, atMost }))
    if (errors > atMost) continue
    if (errors < atMost) near = []
    atMost = errors
    near.push(candidate)
  }
  return near
}

/** The first suggestion of `nearestWords`. */
export const nearestWord = (word: string, known: Iterable<string>): string | undefined => nearestWords(word, known)[0]

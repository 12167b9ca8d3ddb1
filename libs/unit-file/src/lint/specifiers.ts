/** A specifier and its position in a value. */

export type SpecifierMatch = {
  /** The character after the `%`. */
  readonly letter: string
  /** The offset of the `%`. */
  readonly from: number
}

/** Finds all specifiers in a text, known or not: each `%` followed by a letter or digit. `%%` is skipped. */
export function findSpecifiers(text: string): readonly SpecifierMatch[] {
  const found: SpecifierMatch[] = []
  for (let at = text.indexOf('%'); at !== -1 && at + 1 < text.length; at = text.indexOf('%', at + 2)) {
    const letter = text.charAt(at + 1)
    if (/[A-Za-z0-9]/.test(letter)) found.push({ letter, from: at })
  }
  return found
}

/** The specifiers that systemd 252 knows. */
export const knownSpecifiers: ReadonlySet<string> = new Set('aAbBCdEfgGhHiIjJlLmMnNopPqsStTuUvVwWyYcrR')

/** The systemd version that introduced each specifier newer than 229. docs/rules/unit-files.md §6. */
export const specifierMinVersions: ReadonlyMap<string, number> = new Map(
  Object.entries({ SCL: 236, jJTVE: 239, gG: 240, aowBWl: 246, AM: 249, qd: 250, yY: 251, D: 255 }).flatMap(
    ([letters, version]) => Array.from(letters, (letter) => [letter, version] as const),
  ),
)

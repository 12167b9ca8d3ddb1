/** Counts and lists in messages. */

/** A count with its noun: `1 machine`, `3 machines`. */
export const pluralize = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

/** Joins the first `max` names and counts the rest: `a, b and 3 more`. */
export const joinTruncated = (names: readonly string[], max: number): string =>
  `${names.slice(0, max).join(', ')}${names.length > max ? ` and ${names.length - max} more` : ''}`

/** Quotes an argument for a POSIX shell, if necessary. */
export const shellQuoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`

/** Created at its first use, because loading the locale's data would slow the start of every command. */
let collator: Intl.Collator | undefined

/** Orders names as people expect: `web@2` before `web@10`. */
export function compareNames(one: string, other: string): number {
  collator ??= new Intl.Collator('en', { numeric: true })
  return collator.compare(one, other)
}

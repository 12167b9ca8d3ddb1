/** Counts and lists in messages. */

/** A count with its noun: `1 machine`, `3 machines`. */
export const pluralize = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

/** Joins the first `max` names and counts the rest: `a, b and 3 more`. */
export const joinTruncated = (names: readonly string[], max: number): string =>
  `${names.slice(0, max).join(', ')}${names.length > max ? ` and ${names.length - max} more` : ''}`

/** Quotes an argument for a POSIX shell, if necessary. */
export const shellQuoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`

/**
 * `fleet-data` reads `restic.env` literally, and the recovery without a cluster reads it with a shell. Both must get the
 * same password. Pure.
 */

const comment = /^[ \t]*(?:#.*)?\r?$/s
const assignment = /^[ \t]*(export[ \t]+)?[A-Za-z_]\w*=(.*[^ \t])?[ \t]*$/s
const singleQuoted = /^'[^']*'$/
/** Between double quotes, a backslash is literal unless it comes before `$`, a backquote, `"` or another backslash. */
const doubleQuoted = /^"(?:[^"$`\\]|\\[^"$`\\])*"$/
const special = /[\s$&;|<>()'"`\\]|(?:^|:)~/

function isReadAlike(line: string): boolean {
  if (comment.test(line)) return true
  const [whole, exported, value = ''] = assignment.exec(line) ?? []
  // U+FFFD stands for bytes that are not UTF-8, which a shell keeps.
  if (whole === undefined || /[\0\r\u2028\u2029\ufffd]/.test(value)) return false
  if (singleQuoted.test(value) || doubleQuoted.test(value)) return true
  // bash expands braces in the arguments of `export`.
  return !special.test(value) && (exported === undefined || !value.includes('{'))
}

/** The number of the first line of a `restic.env` that `. ./restic.env` would not read literally; `undefined` if there is none. */
export function findLineUnlikeShell(text: string): number | undefined {
  const index = text.split('\n').findIndex((line) => !isReadAlike(line))
  return index === -1 ? undefined : index + 1
}

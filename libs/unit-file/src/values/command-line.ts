/**
 * Writes command lines whose words reach the process unchanged: the inverse of exec-line.ts and exec-environment.ts.
 * systemd undoes quotes and C escapes first, then specifiers, then variables, so the escapes are applied in the reverse
 * order. Rules: docs/rules/unit-files.md §4.1, §4.2.
 */
import { checkArray, checkString } from '../arguments.ts'
import { UnitFileError } from '../errors.ts'
import { fileSetsDirectory, secretSetsDirectory } from '../fleet/settings.ts'
import { escapeSpecifiers } from '../names/specifiers.ts'
import { hexEscapeBytes, quoteWord } from '../syntax/words.ts'
import { isContainerClient, markClientsAsData, mayRunContainers } from './container-run.ts'
import { escapeVariables } from './exec-environment.ts'
import { programProblem } from './exec-line.ts'

/**
 * The value of `ExecStart=`, or of another `Exec…=` key, that starts a program with exactly these words. Nothing in a word
 * is expanded or split: no `$VARIABLE`, no `%i`, no quote, no `;`. For a prefix such as `-`, put it before the result.
 *
 * @example `ExecStart=${renderCommandLine(['/usr/bin/greet', '--to', 'Ada & co', 'pa$$word'])}`
 * @param words the program, as an absolute path or a plain name, and then its arguments
 * @throws UnitFileError `unit-file/bad-value` for a zero byte or a lone surrogate in a word, and for a program that systemd
 *   refuses or would read as a prefix
 * @see systemd.service(5), "Command lines"
 */
export function renderCommandLine(words: readonly string[]): string {
  checkArray('words', words, 'strings: the program, then its arguments')
  for (const [index, word] of words.entries()) checkLiteral(word, `words[${index}]`)
  const [program = ''] = words
  checkProgram(program)
  const isWrapped = wrappers.test(program)
  const argv = words.map((word, index) => {
    const isScript = (isWrapped || shells.test(program)) && /^-[a-z]*c$/.test(words[index - 1] ?? '')
    const isExecuted = index === 0 || isScript || (isWrapped && isContainerClient(word))
    const quoted = quoteLiteral(word)
    return hideFromApply(isExecuted ? quoted : hideContainerClients(quoted, word, words.slice(index + 1)))
  })
  // systemd expands variables in argv[0] but not in the path, so a path with `$` needs an argv[0] of its own.
  const path = program.includes('$') ? [`@${hideFromApply(quoteWord(escapeSpecifiers(program)))}`] : []
  return [...path, ...argv].join(' ')
}

/** One argument of a command line that reaches the process unchanged. The word must have passed `checkLiteral`. */
export const escapeArgument = (word: string): string =>
  hideFromApply(hideContainerClients(quoteLiteral(word), word, []))

/** Escapes the `%` and `$` of a word of a command, but does not quote it. */
export const escapeExpansions = (word: string): string => escapeSpecifiers(escapeVariables(word))

const quoteLiteral = (word: string): string => quoteWord(escapeExpansions(word))

/** @throws UnitFileError unless this is a text that a process can receive */
export function checkLiteral(text: string, name: string): void {
  checkString(name, text)
  if (text.includes('\0')) refuse(`${name} has a zero byte, which systemd cannot pass on`, encodingHint)
  if (/\p{Cs}/u.test(text)) refuse(`${name} has a lone surrogate, which is not UTF-8`, encodingHint)
}

const encodingHint = 'encode it, for example in base64, or put it into a file that the program reads'

function checkProgram(program: string): void {
  const hint = 'the first word is the program: an absolute path, or a name without a slash'
  // `|` is a prefix since systemd 258.
  if (/^[-@:+!|]|^;$/.test(program)) {
    const remedy = 'give its absolute path; if you mean a prefix such as “-”, put that before the result'
    refuse(`the program ${JSON.stringify(program)} begins with a character that systemd reads as syntax`, remedy)
  }
  const problem = programProblem(program)
  if (problem !== undefined) refuse(`systemd refuses the program ${JSON.stringify(program)}: ${problem}`, hint)
}

function refuse(message: string, hint: string): never {
  throw new UnitFileError('unit-file/bad-value', message, { hint })
}

// A cluster edits the text of a unit in two places, and neither decodes C escapes. So one `\xHH` protects a word.

const reservedByApply = new RegExp(
  `\\{(?=FLEET_)|/(?=${fileSetsDirectory.slice(1)}|${secretSetsDirectory.slice(1)})`,
  'g',
)

/** `fleetctl apply` replaces `${FLEET_FILES}` and `${FLEET_SECRETS}`, also with a doubled `$`, and their directories. */
export const hideFromApply = (written: string): string => written.replace(reservedByApply, hexEscapeBytes)

const shells = /(?:^|\/)(?:a|ba|da|k|z)?sh$/
/** Programs whose arguments are a command. */
const wrappers = /(?:^|\/)(?:env|sudo|runuser|setpriv|nice|ionice|chrt|taskset|flock|timeout|setsid|systemd-cat)$/

/**
 * The agent adds a label and a name server to each `docker run` in a start command, so that the container ends with its
 * unit. In an argument that is only data, that would change the user's text.
 */
function hideContainerClients(quoted: string, word: string, following: readonly string[]): string {
  const hasVerb = (text: string): boolean => /(?:^|[\s\\])(?:run|create|start)(?:$|[\s\\"])/.test(text)
  if (!mayRunContainers(word) || !(hasVerb(word) || following.some(hasVerb))) return quoted
  return markClientsAsData(quoted)
}

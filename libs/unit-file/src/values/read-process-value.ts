/**
 * Parsers for the command, user, environment, standard streams and exit statuses of a process, as in systemd 252 and
 * with its messages.
 */
import { cEscapedWordSyntax, quotedWordSyntax, splitWords, unquotedWordSyntax, wordList } from '../syntax/words.ts'
import { isValidEnvAssignment, isVariableName } from './exec-environment.ts'
import { parseExecLine } from './exec-line.ts'
import { isExitStatusOrSignal, isUserOrGroup, parseInteger, parseSignal } from './scalars.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  acceptedValue,
  acceptOrIgnore,
  checkAbsolutePath,
  createSingleValueParser,
  createWordListParser,
  errorFinding,
  fatalValue,
  ignoredValue,
  invalidSyntaxMessage,
  type ParsedValue,
  specifierErrorFinding,
  type TextOrFinding,
  trailingGarbageMessage,
  type ValueInput,
  type ValueParsers,
  warningFinding,
} from './value-parser.ts'

function checkUserOrGroup(word: string, { expand }: ValueInput): TextOrFinding {
  const name = expand(word)
  if (!name.ok) return specifierErrorFinding(word, name.error, 'refused')
  return isUserOrGroup(name.value) ? name.value : errorFinding(`Invalid user/group name or numeric ID: ${name.value}`)
}

const unresolvedVariable = (word: string, { message }: { readonly message: string }): ValueFinding =>
  warningFinding(`Failed to resolve specifiers in ${word}, ignoring: ${message}`, 'bad-specifier')

const checkAssignment = (word: string): TextOrFinding =>
  isValidEnvAssignment(word) ? word : warningFinding(`Invalid environment assignment, ignoring: ${word}`)

function checkVariableName(word: string, { key }: ValueInput): TextOrFinding {
  if (isVariableName(word)) return word
  if (key === 'PassEnvironment') return warningFinding(`Invalid environment name for ${key}, ignoring: ${word}`)
  return isValidEnvAssignment(word)
    ? word
    : warningFinding(`Invalid environment name or assignment ${key}, ignoring: ${word}`)
}

const environment = createWordListParser(cEscapedWordSyntax, checkAssignment, invalidSyntaxMessage, unresolvedVariable)

const logFields = createWordListParser(cEscapedWordSyntax, (word) => {
  if (!word.includes('=')) return warningFinding(`Log field lacks '=' character, ignoring: ${word}`)
  return /^[A-Z][A-Z0-9_]{0,63}=/.test(word) ? word : warningFinding(`Log field name is invalid, ignoring: ${word}`)
})

/** The keywords of `StandardOutput=` and `StandardError=`, besides `fd`. */
export const outputTypes = wordList('inherit null tty journal kmsg journal+console kmsg+console socket')
/** The keywords of `StandardInput=`, besides `fd`. */
export const inputTypes = wordList('null tty tty-force tty-fail socket data')

/** Parses the target of a standard stream: a keyword, a file descriptor, or a path after one of the `modes`. */
function stream(
  { key, value, expand }: ValueInput,
  noun: string,
  types: readonly string[],
  modes: RegExp,
): ParsedValue {
  if (types.includes(value) || /^fd(?::|$)/.test(value)) return acceptedValue(value)
  const mode = modes.exec(value)?.[0]
  if (mode === undefined) return ignoredValue(`Failed to parse ${noun} specifier, ignoring: ${value}`)
  const written = value.slice(mode.length)
  const path = expand(written)
  // The other errors here only discard the assignment; a specifier that cannot be expanded is fatal.
  if (!path.ok) return fatalValue(specifierErrorFinding(written, path.error, 'refused'))
  return acceptOrIgnore(checkAbsolutePath(key, path.value, ''), mode)
}

export const processParsers: ValueParsers = {
  command: ({ value, expand }) => {
    const { commands, findings, fatal } = parseExecLine(value, expand)
    return fatal ? { commands, findings, stop: 'bad-setting' } : { commands, findings }
  },
  'user or group': (input) => {
    const name = checkUserOrGroup(input.value, input)
    return typeof name === 'string' ? acceptedValue(name) : fatalValue(name)
  },
  groups: (input) => {
    const words = splitWords(input.value, unquotedWordSyntax)
    if (!words.ok) return fatalValue(errorFinding(`Invalid syntax: ${input.value}`, 'bad-syntax'))
    const values: string[] = []
    for (const word of words.value) {
      const name = checkUserOrGroup(word, input)
      if (typeof name !== 'string') return { values, ...fatalValue(name) }
      values.push(name)
    }
    return { values, findings: [] }
  },
  assignments: (input) => (input.key === 'LogExtraFields' ? logFields(input) : environment(input)),
  'variable names': createWordListParser(
    quotedWordSyntax,
    checkVariableName,
    trailingGarbageMessage,
    unresolvedVariable,
  ),
  'variable names or assignments': createWordListParser(
    cEscapedWordSyntax,
    checkVariableName,
    trailingGarbageMessage,
    unresolvedVariable,
  ),
  input: (input) => stream(input, 'input', inputTypes, /^file:/),
  output: (input) => {
    const { value } = input
    if (!/^syslog(?:\+console)?$/.test(value)) return stream(input, 'output', outputTypes, /^(?:file|append|truncate):/)
    const replaced = value.replace('syslog', 'journal')
    const text = `Standard output type ${value} is obsolete, automatically updating to ${replaced}. Please update your unit file, and consider removing the setting altogether.`
    return { values: [replaced], findings: [{ kind: 'obsolete', priority: 'notice', text }] }
  },
  signal: createSingleValueParser('Failed to parse signal name', (value) => parseSignal(value) !== undefined),
  'exit status': ({ key, value }) => {
    if (parseInteger(value, { min: 0, max: 255 }).ok) return acceptedValue(value)
    return ignoredValue(`Failed to parse ${key}=, ignoring: ${value}`)
  },
  'exit statuses and signals': createWordListParser(
    unquotedWordSyntax,
    (word) => (isExitStatusOrSignal(word) ? word : warningFinding(`Failed to parse value, ignoring: ${word}`)),
    ({ value }) => `Failed to parse value, ignoring: ${value}`,
  ),
}

/**
 * Parsers for the command, user, environment, standard streams and exit statuses of a process, as in systemd 252 and
 * with its messages.
 */

import { escapedWords, plainWords, quotedWords, splitWords } from '../syntax/words.ts'
import { isAssignment, isVariableName } from './exec-environment.ts'
import { parseExecLine } from './exec-line.ts'
import { logFields } from './read-sandbox-value.ts'
import { isExitStatusOrSignal, isUserOrGroup, parseInteger, parseSignal } from './scalars.ts'
import type { ValueFinding } from './unit-message.ts'
import {
  accepted,
  error,
  ignored,
  invalidSyntax,
  type Reader,
  type Readers,
  readPath,
  readWords,
  refused,
  singleValue,
  specifierFinding,
  warning,
} from './value-reading.ts'

/** Commands; a bad one refuses the unit. */
const readCommandLine: Reader = ({ value, expand }) => {
  const { commands, findings, fatal } = parseExecLine(value, expand)
  return fatal ? { commands, findings, stop: 'bad-setting' } : { commands, findings }
}

/** A user or group by name or number; a bad one refuses the unit. */
const userOrGroup: Reader = ({ value, expand }) => {
  const name = expand(value)
  if (!name.ok) return refused(specifierFinding(value, name.error, 'refused'))
  return isUserOrGroup(name.value)
    ? accepted(name.value)
    : refused(error(`Invalid user/group name or numeric ID: ${name.value}`))
}

/** Groups by name or number; a bad one refuses the unit. */
const groups: Reader = ({ value, expand }) => {
  const words = splitWords(value, plainWords)
  if (!words.ok) return refused(error(`Invalid syntax: ${value}`, 'bad-syntax'))
  const values: string[] = []
  for (const word of words.value) {
    const name = expand(word)
    if (!name.ok) return { values, ...refused(specifierFinding(word, name.error, 'refused')) }
    if (!isUserOrGroup(name.value)) {
      return { values, ...refused(error(`Invalid user/group name or numeric ID: ${name.value}`)) }
    }
    values.push(name.value)
  }
  return { values, findings: [] }
}

const unresolvedVariable = (word: string, { message }: { readonly message: string }): ValueFinding =>
  warning(`Failed to resolve specifiers in ${word}, ignoring: ${message}`, 'bad-specifier')

/** Assignments of variables, or of fields of the journal. */
const assignments: Reader = (input) => {
  if (input.key === 'LogExtraFields') return logFields(input)
  return readWords(
    input,
    escapedWords,
    invalidSyntax,
    (word) => (isAssignment(word) ? word : warning(`Invalid environment assignment, ignoring: ${word}`)),
    unresolvedVariable,
  )
}

/** Names of variables, for some keys assignments too. */
const variableNames: Reader = (input) =>
  readWords(
    input,
    input.key === 'PassEnvironment' ? quotedWords : escapedWords,
    (value) => `Trailing garbage in ${input.key}, ignoring: ${value}`,
    (word) => {
      if (isVariableName(word)) return word
      if (input.key === 'PassEnvironment')
        return warning(`Invalid environment name for ${input.key}, ignoring: ${word}`)
      return isAssignment(word)
        ? word
        : warning(`Invalid environment name or assignment ${input.key}, ignoring: ${word}`)
    },
    unresolvedVariable,
  )

const outputs = new Set([
  'inherit',
  'null',
  'tty',
  'journal',
  'kmsg',
  'journal+console',
  'kmsg+console',
  'socket',
  'fd',
])

const obsoleteOutputs: Readonly<Record<string, string>> = { syslog: 'journal', 'syslog+console': 'journal+console' }

/** Where standard output and error go. */
const output: Reader = (input) => {
  const { key, value, expand } = input
  const replaced = obsoleteOutputs[value]
  if (replaced !== undefined) {
    const text = `Standard output type ${value} is obsolete, automatically updating to ${replaced}. Please update your unit file, and consider removing the setting altogether.`
    return { values: [replaced], findings: [{ kind: 'obsolete', priority: 'notice', text }] }
  }
  if (outputs.has(value) || value.startsWith('fd:')) return accepted(value)
  const [, kind, written = ''] = /^(file|append|truncate):(.*)$/s.exec(value) ?? []
  if (kind === undefined) return ignored(`Failed to parse output specifier, ignoring: ${value}`)
  const path = expand(written)
  // The other errors here only discard the assignment; a specifier that cannot be expanded is fatal.
  if (!path.ok) return refused(specifierFinding(written, path.error, 'refused'))
  const simple = readPath(key, path.value, '')
  return typeof simple === 'string' ? accepted(`${kind}:${simple}`) : ignored(simple)
}

const inputs = new Set(['null', 'tty', 'tty-force', 'tty-fail', 'socket', 'fd', 'data'])

/** Where standard input comes from. */
const standardInput: Reader = ({ key, value, expand }) => {
  if (inputs.has(value) || value.startsWith('fd:')) return accepted(value)
  if (!value.startsWith('file:')) return ignored(`Failed to parse input specifier, ignoring: ${value}`)
  const written = value.slice('file:'.length)
  const path = expand(written)
  if (!path.ok) return refused(specifierFinding(written, path.error, 'refused'))
  const simple = readPath(key, path.value, '')
  return typeof simple === 'string' ? accepted(`file:${simple}`) : ignored(simple)
}

/** A signal by name or number. */
const signal: Reader = singleValue('Failed to parse signal name', (value) => parseSignal(value) !== undefined)

/** `FailureActionExitStatus=` and `SuccessActionExitStatus=`. */
const exitStatus: Reader = ({ key, value }) =>
  parseInteger(value, { min: 0, max: 255 }).ok
    ? accepted(value)
    : ignored(`Failed to parse ${key}=, ignoring: ${value}`)

/** A list of exit statuses and signals, by number or name. */
const exitStatusesAndSignals: Reader = (input) =>
  readWords(
    input,
    plainWords,
    (value) => `Failed to parse value, ignoring: ${value}`,
    (word) => (isExitStatusOrSignal(word) ? word : warning(`Failed to parse value, ignoring: ${word}`)),
  )

/** The parsers by option type. */
export const processReaders: Readers = {
  'exit status': exitStatus,
  signal,
  'exit statuses and signals': exitStatusesAndSignals,
  'user or group': userOrGroup,
  groups,
  command: readCommandLine,
  assignments,
  'variable names': variableNames,
  'variable names or assignments': variableNames,
  output,
  input: standardInput,
}

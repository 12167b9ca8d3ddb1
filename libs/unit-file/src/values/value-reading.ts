/** Types and helpers shared by the value parsers. */
import type { Result } from '@cluster/prelude'
import { isNormalizedPath, simplifyPath } from '../names/path-text.ts'
import type { KnownOption, OptionType } from '../syntax/known-options.ts'
import { type WordSyntax, wordsUntilError } from '../syntax/words.ts'
import type { ExecCommand, ExpandWord } from './exec-line.ts'
import type { ValueFault, ValueFinding } from './unit-message.ts'

/** The result of parsing a value. */
export type ParsedValue = {
  /** The accepted values: the words of a list, or one entry for a single value. Absent if the assignment is ignored. */
  readonly values?: readonly string[]
  readonly commands?: readonly ExecCommand[]
  readonly findings: readonly ValueFinding[]
  /** Parsing of the file stops here. In the main file, this makes systemd refuse the unit. */
  readonly stop?: 'bad-setting' | 'error'
}

/** The input of a parser: a non-empty value (or an empty one that does not reset) and its context. */
export type ValueInput = {
  readonly unitName: string
  readonly section: string
  readonly key: string
  readonly value: string
  readonly option: KnownOption
  /** Whether an earlier assignment to the key was kept. */
  readonly isSet: boolean
  readonly expand: ExpandWord
}

/** A parser for one type of value. */
export type Reader = (input: ValueInput) => ParsedValue

/** Readers by the type of value that they are for. */
export type Readers = Readonly<Partial<Record<OptionType, Reader>>>

/** A message of warning priority. The unit still loads. */
export const warning = (text: string, kind: ValueFault = 'bad-value'): ValueFinding => ({
  kind,
  priority: 'warning',
  text,
})
/** A message of error priority. That alone does not make it fatal. */
export const error = (text: string, kind: ValueFault = 'bad-value'): ValueFinding => ({
  kind,
  priority: 'error',
  text,
})
/** The message for a rejected path. */
const badPath = (part: string, text: string): ValueFinding => ({ ...error(text, 'bad-path'), part })
/** The result for an accepted value. */
export const accepted = (value: string): ParsedValue => ({ values: [value], findings: [] })
/** The result for an ignored assignment. A plain string becomes a `bad-value` warning. */
export const ignored = (...findings: readonly (ValueFinding | string)[]): ParsedValue => ({
  findings: findings.map((finding) => (typeof finding === 'string' ? warning(finding) : finding)),
})
/** The result for a fatal error, which refuses the unit if it is in the main file. */
export const refused = (finding: ValueFinding): ParsedValue => ({ findings: [finding], stop: 'bad-setting' })

type Reason = { readonly message: string }

/** The message for specifiers that cannot be expanded. @param shown the text, quoted as systemd quotes it there */
export const specifierFinding = (shown: string, { message }: Reason, outcome: 'ignored' | 'refused' = 'ignored') =>
  outcome === 'ignored'
    ? warning(`Failed to resolve unit specifiers in ${shown}, ignoring: ${message}`, 'bad-specifier')
    : error(`Failed to resolve unit specifiers in ${shown}: ${message}`, 'bad-specifier')

/** Expands the specifiers in the whole value, then calls `read`. */
export function withSpecifiersExpanded(input: ValueInput, read: (value: string) => ParsedValue): ParsedValue {
  const value = input.expand(input.value)
  return value.ok ? read(value.value) : ignored(specifierFinding(`'${input.value}'`, value.error))
}

/**
 * Parses each word separately and skips invalid ones.
 *
 * @param invalid the message for an unclosed quote or an invalid escape
 */
export function readWords(
  input: ValueInput,
  syntax: WordSyntax,
  invalid: (value: string) => string,
  readWord: (word: string) => string | ValueFinding,
  withoutValue = (word: string, reason: Reason): ValueFinding => specifierFinding(`'${word}'`, reason),
): ParsedValue {
  const { words, error: broken } = wordsUntilError(input.value, syntax)
  const values: string[] = []
  const findings: ValueFinding[] = []
  for (const word of words) {
    const text: Result<string, Reason> = input.option.specifiers ? input.expand(word) : { ok: true, value: word }
    const read = text.ok ? readWord(text.value) : withoutValue(word, text.error)
    if (typeof read === 'string') values.push(read)
    else findings.push({ ...read, part: read.part ?? word })
  }
  if (broken !== undefined) findings.push(warning(invalid(input.value), 'bad-syntax'))
  return { values, findings }
}

/** The message that most lists use for an unclosed quote or an invalid escape. */
export const invalidSyntax = (value: string): string => `Invalid syntax, ignoring: ${value}`

/** An absolute normalized path, simplified, or systemd's complaint. */
export function readPath(key: string, path: string, ending = ', ignoring'): string | ValueFinding {
  if (!path.startsWith('/')) return badPath(path, `${key}= path is not absolute${ending}: ${path}`)
  const simple = simplifyPath(path)
  return isNormalizedPath(simple) ? simple : badPath(path, `${key}= path is not normalized${ending}: ${simple}`)
}

/** A path that may be relative, simplified, or systemd's complaint. */
export function readAnyPath(key: string, path: string): string | ValueFinding {
  const simple = simplifyPath(path)
  return isNormalizedPath(simple) ? simple : badPath(path, `${key}= path is not normalized, ignoring: ${simple}`)
}

/** Parses a path that must be relative. Returns it simplified, or systemd's message. */
export const readRelativePath = (key: string, path: string): string | ValueFinding =>
  path.startsWith('/') ? badPath(path, `${key}= path is absolute, ignoring: ${path}`) : readAnyPath(key, path)

/** Builds a parser that validates a single value and keeps it unchanged. */
export const singleValue =
  (complaint: string, accepts: (value: string) => boolean): Reader =>
  ({ value }) =>
    accepts(value) ? accepted(value) : ignored(`${complaint}, ignoring: ${value}`)

/** Types and combinators shared by the value parsers, which correspond to systemd's `config_parse_*` functions. */
import { ok } from '@cluster/prelude'
import { isNormalizedPath, simplifyPath } from '../names/path-text.ts'
import type { SpecifierExpander } from '../names/specifiers.ts'
import type { KnownOption, OptionType } from '../syntax/known-options.ts'
import { type WordSyntax, wordsUntilError } from '../syntax/words.ts'
import type { ValueErrorKind, ValueFinding } from './unit-message.ts'

/** The flags of a command's prefixes, in the order in which D-Bus lists them. */
export type ExecFlag = 'ignore-failure' | 'privileged' | 'no-setuid' | 'ambient' | 'no-env-expand'

/** One command: specifiers expanded, variables not. */
export type ExecCommand = {
  /** The simplified path of the program. systemd looks up a name without a slash when the unit starts. */
  readonly path: string
  /** `argv[0]` is the path as written, or the second word if the command has the `@` prefix. */
  readonly argv: readonly string[]
  readonly flags: readonly ExecFlag[]
}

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
  readonly expand: SpecifierExpander
}

export type ValueParser = (input: ValueInput) => ParsedValue

/** Parsers by the type of value that they parse. */
export type ValueParsers = Readonly<Partial<Record<OptionType, ValueParser>>>

/** A valid text in the form that systemd keeps, or systemd's message about it. */
export type TextOrFinding = string | ValueFinding

const withPriority =
  (priority: ValueFinding['priority']) =>
  (text: string, kind: ValueErrorKind = 'bad-value'): ValueFinding => ({ kind, priority, text })

/** A message of warning priority. The unit still loads. */
export const warningFinding = withPriority('warning')
/** A message of error priority. That alone does not make it fatal. */
export const errorFinding = withPriority('error')

/** The result for an accepted value. */
export const acceptedValue = (value: string): ParsedValue => ({ values: [value], findings: [] })
/** The result for an ignored assignment. A plain string becomes a warning of the given kind. */
export const ignoredValue = (finding: ValueFinding | string, kind?: ValueErrorKind): ParsedValue => ({
  findings: [typeof finding === 'string' ? warningFinding(finding, kind) : finding],
})
/** The result for a fatal error, which refuses the unit if it is in the main file. */
export const fatalValue = (finding: ValueFinding): ParsedValue => ({ findings: [finding], stop: 'bad-setting' })

/** Turns a check's result into a parsed value: a string is accepted, with `prefix`; a finding drops the value. */
export const acceptOrIgnore = (checked: TextOrFinding, prefix = ''): ParsedValue =>
  typeof checked === 'string' ? acceptedValue(prefix + checked) : ignoredValue(checked)

type Reason = { readonly message: string }

/** The message for specifiers that cannot be expanded. @param shown the text, quoted as systemd quotes it there */
export const specifierErrorFinding = (
  shown: string,
  { message }: Reason,
  outcome: 'ignored' | 'refused' = 'ignored',
) =>
  outcome === 'ignored'
    ? warningFinding(`Failed to resolve unit specifiers in ${shown}, ignoring: ${message}`, 'bad-specifier')
    : errorFinding(`Failed to resolve unit specifiers in ${shown}: ${message}`, 'bad-specifier')

/** Expands the specifiers in the whole value, then calls `parse` with the result. */
export const withExpandedSpecifiers =
  (parse: (text: string, input: ValueInput) => ParsedValue): ValueParser =>
  (input) => {
    const text = input.expand(input.value)
    return text.ok ? parse(text.value, input) : ignoredValue(specifierErrorFinding(`'${input.value}'`, text.error))
  }

/** Keeps any value, with specifiers expanded if the key supports them. */
export const parseAnyText: ValueParser = (input) =>
  input.option.specifiers ? withExpandedSpecifiers(acceptedValue)(input) : acceptedValue(input.value)

/** Builds a parser that validates a single value, after expanding specifiers if the key supports them. */
export function createSingleValueParser(complaint: string, isValid: (value: string) => boolean): ValueParser {
  const check = (text: string) =>
    isValid(text) ? acceptedValue(text) : ignoredValue(`${complaint}, ignoring: ${text}`)
  const expandAndCheck = withExpandedSpecifiers(check)
  return (input) => (input.option.specifiers ? expandAndCheck(input) : check(input.value))
}

/** The message that most lists use for an unclosed quote or an invalid escape. */
export const invalidSyntaxMessage = ({ value }: ValueInput): string => `Invalid syntax, ignoring: ${value}`

/** The message that some list settings use instead of "Invalid syntax" for an unclosed quote or an invalid escape. */
export const trailingGarbageMessage = ({ key, value }: ValueInput): string =>
  `Trailing garbage in ${key}, ignoring: ${value}`

/** Builds a parser for a list, which checks each word separately and skips the invalid ones. */
export const createWordListParser =
  (
    syntax: WordSyntax,
    check: (word: string, input: ValueInput) => TextOrFinding,
    syntaxMessage = invalidSyntaxMessage,
    unresolved = (word: string, reason: Reason): ValueFinding => specifierErrorFinding(`'${word}'`, reason),
  ): ValueParser =>
  (input) => {
    const { words, error: broken } = wordsUntilError(input.value, syntax)
    const values: string[] = []
    const findings: ValueFinding[] = []
    for (const word of words) {
      const text = input.option.specifiers ? input.expand(word) : ok(word)
      const checked = text.ok ? check(text.value, input) : unresolved(word, text.error)
      if (typeof checked === 'string') values.push(checked)
      else findings.push({ ...checked, part: checked.part ?? word })
    }
    if (broken !== undefined) findings.push(warningFinding(syntaxMessage(input), 'bad-syntax'))
    return { values, findings }
  }

const badPath = (part: string, text: string): ValueFinding => ({ ...errorFinding(text, 'bad-path'), part })

/** Checks that a path, absolute or relative, is normalized, and simplifies it. */
export function checkAnyPath(key: string, path: string, ending = ', ignoring'): TextOrFinding {
  const simple = simplifyPath(path)
  return isNormalizedPath(simple) ? simple : badPath(path, `${key}= path is not normalized${ending}: ${simple}`)
}

export const checkAbsolutePath = (key: string, path: string, ending = ', ignoring'): TextOrFinding =>
  path.startsWith('/')
    ? checkAnyPath(key, path, ending)
    : badPath(path, `${key}= path is not absolute${ending}: ${path}`)

export const checkRelativePath = (key: string, path: string): TextOrFinding =>
  path.startsWith('/') ? badPath(path, `${key}= path is absolute, ignoring: ${path}`) : checkAnyPath(key, path)

/** Expands the specifiers in a path, then checks it. @param quote how systemd's message for this key quotes the path */
export function expandPath(
  input: ValueInput,
  written: string,
  quote: '"' | "'",
  check = checkAbsolutePath,
): TextOrFinding {
  const path = input.expand(written)
  return path.ok ? check(input.key, path.value) : specifierErrorFinding(quote + written + quote, path.error)
}

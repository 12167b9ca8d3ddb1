/** Variable expansion in command arguments, and environment files, as in systemd (docs/rules/unit-files.md §4.2). */
import { argumentRules } from '@cluster/prelude'
import { check } from '../arguments.ts'
import { decodeBytes, isValidUtf8 } from '../syntax/byte-text.ts'
import { stripWhitespace } from '../syntax/source.ts'
import { splitWords, variableSplitSyntax } from '../syntax/words.ts'
import type { ExecCommand } from './value-parser.ts'

/** Variables by name. */
export type Environment = ReadonlyMap<string, string>

/** A parsed environment file. */
export type EnvironmentFile = {
  /** The valid assignments. The last one of a name wins. */
  readonly environment: Environment
  /** Assignments that systemd skips with an error message, as written. */
  readonly invalid: readonly string[]
}

/** Whether the name is a valid variable name: letters, digits and `_`, not starting with a digit. */
export const isVariableName = (name: string): boolean => /^[A-Za-z_][A-Za-z0-9_]*$/.test(name)

/** Whether systemd takes a `NAME=value`: the value is UTF-8 without a zero byte. Other control characters are valid. */
export function isValidEnvAssignment(text: string): boolean {
  const equals = text.indexOf('=')
  return equals > 0 && isVariableName(text.slice(0, equals)) && isVariableValue(text.slice(equals + 1))
}

const isVariableValue = (value: string): boolean => isValidUtf8(value) && !value.includes('\0')

/** The variables of `NAME=value` texts, in order; a later one replaces the value of an earlier one in place. */
export function parseEnvAssignments(assignments: Iterable<string>): Environment {
  const environment = new Map<string, string>()
  for (const assignment of assignments) {
    const equals = assignment.indexOf('=')
    if (equals > 0) environment.set(assignment.slice(0, equals), assignment.slice(equals + 1))
  }
  return environment
}

/** Merges sets of environment variables; later ones win. */
export function mergeEnvironments(...environments: readonly Environment[]): Environment {
  return new Map(environments.flatMap((environment) => [...environment]))
}

/**
 * The argv that the process of a command gets: `${NAME}`, `$NAME` and `$$` are expanded, unless it has the `:` prefix.
 *
 * @param command an entry of `UnitEvaluation.commands`
 * @param environment the variables of the process; any other one is empty
 */
export function expandCommandArguments(command: ExecCommand, environment: Environment = new Map()): readonly string[] {
  check.argument('command', command, argumentRules.having('a command of evaluateUnit()', 'argv', 'flags'))
  check.argument('environment', environment, argumentRules.having('a Map', 'get'))
  return command.flags.includes('no-env-expand') ? command.argv : expandArguments(command.argv, environment)
}

/**
 * Expands environment variables in arguments, not recursively. A whole-word `$NAME` is split into words, `${NAME}` is
 * substituted without splitting, and `$$` becomes `$`. An unset variable is empty.
 */
export function expandArguments(argv: readonly string[], environment: Environment): readonly string[] {
  return argv.flatMap((word) => {
    if (!word.startsWith('$') || word[1] === '{' || word[1] === '$') return [expandBraces(word, environment)]
    const words = splitWords(environment.get(word.slice(1)) ?? '', variableSplitSyntax)
    return words.ok ? words.value : []
  })
}

/** Protects a word of a command from the expansion of variables. */
export const escapeVariables = (word: string): string => word.replaceAll('$', () => '$$')

/** `${NAME:…}` is not supported in commands and stays, as does an unclosed `${`. */
const expandBraces = (word: string, environment: Environment): string =>
  word.replace(/\$\$|\$\{([^}:]*)([}:]?)/g, (found, name: string, end?: string) =>
    found === '$$' ? '$' : end === '}' ? (environment.get(name) ?? '') : found,
  )

/** The variables of an environment file. No variables or specifiers are expanded in it. */
export function parseEnvironmentFile(file: string | Uint8Array): EnvironmentFile {
  const environment = new Map<string, string>()
  const invalid: string[] = []
  for (const [key, value] of readAssignments(typeof file === 'string' ? file : decodeBytes(file))) {
    const assignment = `${key}=${value}`
    if (!isValidEnvAssignment(assignment)) invalid.push(assignment)
    else environment.set(key, value)
  }
  return { environment, invalid }
}

// The grammar of an environment file. A quote that is still open at the end of the file counts as closed.
/** Matches the rest of a line, including backslash continuation lines. */
const restOfLine = String.raw`(?:[^\\\r\n]+|\\.?)*`
const quotedPart = String.raw`[ \t]*(?:'([^']*)'?|"((?:[^"\\]+|\\.?)*)"?)`
/** A comment, or a key with an optional value: any number of quoted parts, then an unquoted one. */
const environmentLine = new RegExp(
  String.raw`[#;]${restOfLine}|(?<key>[^ \t\r\n][^=\r\n]*)(?:=(?<quoted>(?:${quotedPart})*)[ \t]*(?<plain>${restOfLine}))?`,
  'gs',
)

function* readAssignments(text: string): Generator<readonly [key: string, value: string]> {
  for (const { groups: { key, quoted, plain = '' } = {} } of text.matchAll(environmentLine)) {
    if (key === undefined || quoted === undefined) continue
    const start = quoted.replace(new RegExp(quotedPart, 'gs'), (_, single, double) => single ?? unescapeQuoted(double))
    // Unescaped blanks at the end are cut, and an escaped line break is dropped.
    const end = plain.replace(/\\(?:[\r\n]|(.?))|(?<![ \t])[ \t]+$|(?<=\\[ \t])[ \t]+$/gs, '$1')
    yield [stripWhitespace(key), start + end]
  }
}

/** Between double quotes, a backslash escapes only a line feed and the characters that are special to a shell. */
const unescapeQuoted = (text: string): string => text.replace(/\\(?:(["\\`$])|\n|$)/g, '$1')

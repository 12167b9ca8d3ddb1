/** Parses arguments against a set of flags, in two steps: collect the texts, then convert them to typed values. Pure. */
import { parseGoBoolean } from '@cluster/go-text'
import { err, nearestWords, ok, type Result } from '@cluster/prelude'
import {
  accumulateFlag,
  type FlagSetting,
  type FlagSource,
  type FlagSpelling,
  type Flags,
  flagName,
  flagSpellings,
  type ParsedFlags,
  visibleFlags,
  withFlagDefaults,
} from './flags.ts'
import { type FlagSyntax, scanArguments } from './scan.ts'
import type { UsageError } from './usage.ts'

/** How a program parses flags: the tokenizer's rules, and whether short and long spellings may be mixed. */
export type FlagDialect = FlagSyntax & {
  /** Using both spellings of one flag (`-o x --output x`) is an error, as in etcdctl. */
  readonly rejectsMixedAliases?: boolean
}

/** Why arguments could not be parsed. Flag names have no dashes. */
export type FlagError =
  | { readonly kind: 'unknown'; readonly typed: string; readonly suggestions: readonly string[] }
  | { readonly kind: 'no-value'; readonly flag: string }
  | {
      readonly kind: 'bad-value'
      /** Where the invalid value was given: the flag with its dashes, or the name of the environment variable. */
      readonly place: string
      readonly text: string
      readonly reason: string
      readonly suggestions: readonly string[]
    }
  | { readonly kind: 'mixed-aliases'; readonly flag: string; readonly other: string }

/** One use of a flag, on the command line or in the environment. */
export type FlagOccurrence = {
  readonly key: string
  readonly spelling: string
  readonly text: string
  readonly source: Extract<FlagSource, { kind: 'flag' | 'environment' }>
}

/** How a command treats the arguments that it passes on to another program. */
export type PassThroughArgsPolicy<Key = string> = {
  /** How many operands belong to the command. Everything after them is passed on unparsed, flags included. */
  readonly ownArgsMax?: ((isGiven: (flag: Key) => boolean) => number) | undefined
  /** `--` stays among the operands, so that the command can see where the other program begins. */
  readonly keepsTerminator?: boolean | undefined
}

/** Parses `argv` into typed values and operands. */
export function parseFlags<F extends Flags>(
  flags: F,
  argv: readonly string[],
  dialect: FlagDialect,
): Result<ParsedFlags<F> & { readonly args: readonly string[] }, FlagError> {
  const collected = collectFlagOccurrences(flags, argv, dialect)
  if (!collected.ok) return collected
  const parsed = convertFlagValues(flags, collected.value.occurrences, dialect)
  return parsed.ok ? ok({ ...parsed.value, args: collected.value.args }) : parsed
}

/** Finds the flag with this long or one-letter name. */
export function findFlag(flags: Flags, name: string): FlagSpelling | undefined {
  const spellings = flagSpellings(flags)
  return spellings.find((each) => each.name === name) ?? spellings.find(({ short }) => short === name)
}

/** Separates flags from operands, without checking the values yet. */
export function collectFlagOccurrences(
  flags: Flags,
  argv: readonly string[],
  syntax: FlagSyntax,
  { ownArgsMax = () => Number.POSITIVE_INFINITY, keepsTerminator = false }: PassThroughArgsPolicy = {},
): Result<{ readonly occurrences: readonly FlagOccurrence[]; readonly args: readonly string[] }, FlagError> {
  const occurrences: FlagOccurrence[] = []
  const args: string[] = []
  const isGiven = (flag: string): boolean => occurrences.some(({ key }) => key === flag)
  const endAt = (index: number) => ok({ occurrences, args: [...args, ...argv.slice(index)] })
  for (const token of scanArguments(argv, (name) => findFlag(flags, name), syntax)) {
    if (token.kind === 'terminator') return endAt(keepsTerminator ? token.index : token.index + 1)
    if (token.kind === 'operand') {
      if (args.length >= ownArgsMax(isGiven)) return endAt(token.index)
      args.push(token.text)
      continue
    }
    if (token.kind === 'malformed' || token.kind === 'unknown') return err(unknownFlag(flags, token.typed))
    const { key = token.name, fixedText } = findFlag(flags, token.name) ?? {}
    if (token.kind !== 'flag') return err({ kind: 'no-value', flag: flagName(key) })
    const source = { kind: 'flag', flag: `--${flagName(key)}` } as const
    if (fixedText !== undefined && parseGoBoolean(token.text) === false) continue
    occurrences.push({ key, spelling: token.name, text: fixedText ?? token.text, source })
  }
  return ok({ occurrences, args })
}

/** Converts the occurrences of `flags` to typed values. Occurrences of other flags are skipped. */
export function convertFlagValues<F extends Flags>(
  flags: F,
  occurrences: readonly FlagOccurrence[],
  { rejectsMixedAliases = false }: FlagDialect,
): Result<ParsedFlags<F>, FlagError> {
  const settings = new Map<string, FlagSetting & { readonly spelling: string }>()
  for (const { key, spelling, text, source } of occurrences) {
    const flag = flags[key]
    if (flag === undefined) continue
    const previous = settings.get(key)
    if (rejectsMixedAliases && previous !== undefined && previous.spelling !== spelling) {
      return err({ kind: 'mixed-aliases', flag: spelling, other: previous.spelling })
    }
    const value = flag.parse(text)
    if (!value.ok) {
      const place = source.kind === 'flag' ? source.flag : source.variable
      const suggestions = nearestWords(text, flag.choices ?? [])
      return err({ kind: 'bad-value', place, text, reason: value.error, suggestions })
    }
    settings.set(key, { value: accumulateFlag(flag, previous?.value, value.value), source, spelling })
  }
  return ok(withFlagDefaults(flags, settings))
}

function unknownFlag(flags: Flags, argument: string): FlagError {
  const [typed = ''] = argument.split('=')
  const visible = visibleFlags(flags).map(({ name }) => name)
  const suggestions = nearestWords(typed.replace(/^-+/, ''), visible).map((name) => `--${name}`)
  return { kind: 'unknown', typed, suggestions }
}

/** The wording of a flag error in our own programs. Programs that imitate another one use its wording instead. */
export function describeFlagError(error: FlagError): UsageError {
  switch (error.kind) {
    case 'unknown':
      return { message: `unknown flag: ${error.typed}`, unknownFlag: error.typed, suggestions: error.suggestions }
    case 'no-value':
      return { message: `--${error.flag} needs a value` }
    case 'bad-value':
      return {
        message: `${error.place} is ${JSON.stringify(error.text)}: ${error.reason}`,
        suggestions: error.suggestions,
      }
    case 'mixed-aliases':
      return { message: `--${error.flag} and -${error.other} are the same flag: use only one` }
    default:
      return error satisfies never
  }
}

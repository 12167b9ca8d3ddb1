/** Constructors for the common types of flags. */

import { parseGoBoolean } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'
import { parseDuration, renderDuration } from './duration.ts'
import type { Flag } from './flags.ts'

/** The settings that every type of flag accepts. */
export type FlagOptions<T> = Pick<Flag, 'help' | 'short' | 'hidden' | 'isOutput'> & {
  /** If absent, the zero value of the type: `''`, `false`, `0` or `[]`. */
  readonly default?: T
  readonly placeholder?: string
  /** Returns the reason why a parsed value is invalid, or `undefined`. */
  readonly validate?: (value: T) => string | undefined
  readonly warnings?: Flag['warnings']
}

/** How the flag values of one type are parsed, and shown in help. */
export type FlagType<T> = Pick<Flag<T>, 'placeholder' | 'parse' | 'choices'> &
  Partial<Pick<Flag, 'isSwitch' | 'isSecret' | 'repeats'>> & { readonly render: (value: T) => string }

/** Creates a flag of a custom type. */
export function defineFlag<T>(
  { placeholder, validate, warnings = () => [], ...options }: FlagOptions<T> & { readonly default: T },
  { parse, render, choices, isSwitch = false, isSecret = false, repeats = false, ...type }: FlagType<T>,
): Flag<T> {
  return {
    ...options,
    defaultText: render(options.default),
    placeholder: placeholder ?? type.placeholder,
    parse: (text) => {
      const value = parse(text)
      const problem = value.ok ? validate?.(value.value) : undefined
      return problem === undefined ? value : err(problem)
    },
    isSwitch,
    isSecret,
    repeats,
    choices,
    warnings,
  }
}

/** A flag that takes any text. */
export const stringFlag = (options: FlagOptions<string>): Flag<string> =>
  defineFlag({ default: '', ...options }, { placeholder: 'VALUE', parse: ok, render: String })

/** A boolean flag. An explicit value (`--strict=false`) is parsed like Go's strconv.ParseBool. */
export const booleanFlag = (options: FlagOptions<boolean>): Flag<boolean> =>
  defineFlag(
    { default: false, ...options },
    { placeholder: 'BOOLEAN', parse: parseBoolean, render: String, isSwitch: true },
  )

const parseBoolean = (text: string): Result<boolean, string> => toFlagParseResult(parseGoBoolean(text), 'true or false')

/** Turns the `undefined` of a failed parse into a flag's error. */
export const toFlagParseResult = <T>(value: T | undefined, expected: string): Result<T, string> =>
  value === undefined ? err(`expected ${expected}`) : ok(value)

/** A flag that takes one of a few words. With `default: undefined`, its value is absent unless the flag is given. */
export function choiceFlag<const Choice extends string, const Default extends Choice | undefined = Choice>({
  choices,
  ...options
}: Omit<FlagOptions<never>, 'default' | 'validate'> & {
  readonly choices: readonly Choice[]
  readonly default: Default
}): Flag<Choice | Default> {
  const find = (text: string): Choice | undefined => choices.find((one) => one === text)
  const parse = (text: string): Result<Choice, string> => toFlagParseResult(find(text), `one of ${choices.join(', ')}`)
  const placeholder = choices.join('|')
  return defineFlag<Choice | Default>(options, { placeholder, parse, render: (value) => value ?? '', choices })
}

/** Inclusive bounds. */
type NumberOptions = FlagOptions<number> & { readonly min?: number; readonly max?: number }

/** A flag that takes a whole number, decimal or with `0x`. */
export const integerFlag = (options: NumberOptions): Flag<number> =>
  boundedFlag(options, {
    placeholder: 'N',
    parse: (text) => {
      const value = /^[+-]?(\d+|0x[\da-f]+)$/i.test(text) ? Number(text) : Number.NaN
      return Number.isSafeInteger(value) ? ok(value) : err('expected a whole number')
    },
    render: String,
  })

/** A flag that takes a decimal number, which may have a fraction. */
export const numberFlag = (options: NumberOptions): Flag<number> =>
  boundedFlag(options, {
    placeholder: 'NUMBER',
    parse: (text) => {
      const value = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/.test(text) ? Number(text) : Number.NaN
      return Number.isFinite(value) ? ok(value) : err('expected a number')
    },
    render: String,
  })

/** A flag that takes a duration in Go's syntax (`45s`, `1m30s`). Value, default and bounds are in milliseconds. */
export const durationFlag = (options: NumberOptions): Flag<number> =>
  boundedFlag({ min: 0, ...options }, { placeholder: 'DURATION', parse: parseDuration, render: renderDuration })

function boundedFlag({ min, max, ...options }: NumberOptions, type: FlagType<number>): Flag<number> {
  const parse = (text: string): Result<number, string> => {
    const parsed = type.parse(text)
    if (!parsed.ok) return parsed
    const { value } = parsed
    if (value >= (min ?? value) && value <= (max ?? value)) return parsed
    const [lowest, highest] = [min, max].map((bound) => (bound === undefined ? undefined : type.render(bound)))
    if (highest === undefined) return err(`expected at least ${lowest}`)
    return err(lowest === undefined ? `expected at most ${highest}` : `expected ${lowest} to ${highest}`)
  }
  return defineFlag({ default: 0, ...options }, { ...type, parse })
}

/** A repeatable flag that takes comma-separated items: `--ip a,b --ip c`. Empty items are dropped. */
export const listFlag = (options: FlagOptions<readonly string[]>): Flag<readonly string[]> =>
  arrayFlag(options, (text) => text.split(',').filter((item) => item !== ''))

/** A repeatable flag that takes one item per occurrence, so an item may contain commas. */
export const repeatedFlag = (options: FlagOptions<readonly string[]>): Flag<readonly string[]> =>
  arrayFlag(options, (text) => [text])

const arrayFlag = (
  options: FlagOptions<readonly string[]>,
  split: (text: string) => readonly string[],
): Flag<readonly string[]> =>
  defineFlag<readonly string[]>(
    { default: [], ...options },
    { placeholder: 'VALUE', parse: (text) => ok(split(text)), render: (items) => items.join(','), repeats: true },
  )

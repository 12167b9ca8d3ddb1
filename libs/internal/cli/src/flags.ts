/** The typed model of flags, shared by commands and daemons: declarations, names, parsed values and their sources. */
import type { Result } from '@cluster/prelude'
import { assert } from '@cluster/prelude'

/** One flag with values of type `T`. Create it with `stringFlag`, `booleanFlag` and the like, or with `defineFlag`. */
export type Flag<T = unknown> = {
  /** Description for the help page. */
  readonly help: string
  readonly default: T
  /** The default as a user would type it. */
  readonly defaultText: string
  /** The name of the value on the help page: `N` in `--lines N`. */
  readonly placeholder: string
  /** Converts the text of a flag, a variable or a configuration line. The error says what was expected. */
  readonly parse: (text: string) => Result<T, string>
  /** Whether this is a boolean flag: `true` if given without a value, and never consuming the next argument. */
  readonly isSwitch: boolean
  /** Error messages and help must not show the value. */
  readonly isSecret: boolean
  /** The value is an array, and each further occurrence appends to it. Otherwise the last occurrence wins. */
  readonly repeats: boolean
  /** One-letter alias: `-f`. */
  readonly short?: string | undefined
  /** This is the program's `--output` under another name, and gets that flag's spellings too. */
  readonly isOutput?: boolean | undefined
  /** Accepted, but left out of help and completion. */
  readonly hidden?: boolean | undefined
  /** All valid values, used to suggest a correction. */
  readonly choices?: readonly string[] | undefined
  /** Returns warnings about a flag value that is valid but probably not intended. */
  readonly warnings: (text: string) => readonly string[]
}

/** Flags by their name in camel case: `noBlock` is `--no-block`. */
export type Flags = Readonly<Record<string, Flag>>

/** The typed values of a set of flags, under the same names. */
export type FlagValues<F extends Flags> = { readonly [Name in keyof F]: F[Name]['default'] }

/** Where the value of a flag came from. */
export type FlagSource =
  | { readonly kind: 'default' }
  | { readonly kind: 'file'; readonly path: string; readonly line: number }
  | { readonly kind: 'environment'; readonly variable: string }
  | { readonly kind: 'flag'; readonly flag: string }

/** The value and the source of every flag of a set. */
export type ParsedFlags<F extends Flags> = {
  readonly values: FlagValues<F>
  readonly sources: Readonly<Record<keyof F, FlagSource>>
}

/** A value that was set explicitly, with its source. */
export type FlagSetting = { readonly value: unknown; readonly source: FlagSource }

/** Returns the value and source of every flag: the explicit one from `settings`, if any, otherwise the default. */
export function withFlagDefaults<F extends Flags>(
  flags: F,
  settings: ReadonlyMap<string, FlagSetting>,
): ParsedFlags<F> {
  return {
    values: mapFlagsToRecord<FlagValues<F>>(flags, (key, flag) => (settings.get(key) ?? { value: flag.default }).value),
    sources: mapFlagsToRecord<ParsedFlags<F>['sources']>(
      flags,
      (key) => settings.get(key)?.source ?? { kind: 'default' },
    ),
  }
}

/** Builds a record with one entry per flag. The caller guarantees the types of the entries. */
export function mapFlagsToRecord<Mapped extends object>(
  flags: Flags,
  map: (key: string, flag: Flag) => unknown,
): Mapped {
  const mapped = Object.fromEntries(Object.entries(flags).map(([key, flag]) => [key, map(key, flag)]))
  const isComplete = (record: object): record is Mapped => Object.keys(flags).every((key) => key in record)
  assert(isComplete(mapped), 'every flag has an entry')
  return mapped
}

/** The value of a flag after one more occurrence: a repeatable flag appends, any other one overwrites. */
export const accumulateFlag = ({ repeats }: Flag, previous: unknown, next: unknown): unknown =>
  repeats && Array.isArray(previous) && Array.isArray(next) ? [...previous, ...next] : next

/** Renders a source as `file:line`, `environment NAME`, `flag --name` or `default`. */
export function describeFlagSource(source: FlagSource): string {
  switch (source.kind) {
    case 'default':
      return 'default'
    case 'file':
      return `${source.path}:${source.line}`
    case 'environment':
      return `environment ${source.variable}`
    case 'flag':
      return `flag ${source.flag}`
  }
}

/** One way to write a flag. `key` is that of the flag which it sets, and `fixedText` the value that it stands for. */
export type FlagSpelling = Flag & { readonly name: string; readonly key: string; readonly fixedText?: string }

/** Every flag by its name. Wherever `--output` exists, it is also `-o`, and `--json` is `--output json`. */
export const flagSpellings = (flags: Flags): readonly FlagSpelling[] =>
  Object.entries(flags).flatMap(([key, flag]): readonly FlagSpelling[] => {
    const own = { ...flag, key, name: flagName(key) }
    if (key !== 'output' && flag.isOutput !== true) return [own]
    const output = { ...own, name: 'output', short: 'o' }
    const json = {
      ...own,
      name: 'json',
      short: undefined,
      isSwitch: true,
      fixedText: 'json',
      defaultText: '',
      help: 'The same as --output json',
    }
    return key === 'output' ? [output, json] : [own, output, json]
  })

/** The spellings that help, completion and suggestions show. */
export const visibleFlags = (flags: Flags): readonly FlagSpelling[] =>
  flagSpellings(flags).filter(({ hidden }) => hidden !== true)

/** The name on the command line, without dashes: `agentTtl` → `agent-ttl`. */
export const flagName = (key: string): string => key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)

/** The environment variable of a flag: `FLEETCTL_` and `sshTimeout` or `ssh-timeout` → `FLEETCTL_SSH_TIMEOUT`. */
export const flagEnvVariableName = (prefix: string, key: string): string =>
  prefix + flagName(key).toUpperCase().replaceAll('-', '_')

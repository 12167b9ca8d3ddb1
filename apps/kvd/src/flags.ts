/** Reads kvd's flags and environment, with etcd's error messages. Pure. */
import { type Flag, flagName, type ParsedFlags } from '@cluster/cli'
import { type ConfigInput, type GoFlagNotice, readGoStyleFlags } from '@cluster/daemon'
import { flagGroups, flags, ignoredFlags, refusedFlags, unsupportedVariables } from './flag-table.ts'

/** The value of every flag, and where it comes from. */
export type KvdFlagValues = ParsedFlags<typeof flags>

/** A line for the log. */
type Note = { readonly level: 'info' | 'warn'; readonly text: string }

export type FlagParseResult =
  | { readonly kind: 'run'; readonly settings: KvdFlagValues; readonly notes: readonly Note[] }
  | { readonly kind: 'print'; readonly text: string }
  /** A syntax error: printed to stderr, exit code 2. */
  | { readonly kind: 'usage'; readonly message: string; readonly remedy: string }
  /** An invalid value: kvd exits with code 1. */
  | { readonly kind: 'refused'; readonly message: string }

/** Parses the arguments and the environment. A flag wins over its variable; an empty variable counts as unset. */
export function readFlags(
  argv: readonly string[],
  environment: ConfigInput['environment'],
  version: string,
): FlagParseResult {
  const declaration = {
    options: flags,
    environmentPrefix: 'ETCD_',
    ignored: ignoredFlags,
    isRefused: (flag: string) => refusedFlags.has(flag),
  }
  const read = readGoStyleFlags(declaration, { argv, environment })
  switch (read.kind) {
    case 'run':
      for (const [variable, remedy] of unsupportedVariables)
        if (environment[variable]) return { kind: 'refused', message: `${variable} is not supported: ${remedy}` }
      return { kind: 'run', settings: read, notes: read.remarks.map(noteOf) }
    case 'help':
      return { kind: 'print', text: usage }
    case 'version':
      return { kind: 'print', text: version }
    case 'malformed':
      return wrongUsage(`bad flag syntax: ${read.text}`)
    case 'operand':
      return {
        kind: 'refused',
        message: `error verifying flags, '${read.text}' is not a valid flag. See 'kvd --help'.`,
      }
    case 'refused-flag':
      return wrongUsage(`flag -${read.flag} is from etcd 0.4; use --${refusedFlags.get(read.flag)}`)
    case 'no-value':
      return wrongUsage(`flag needs an argument: -${read.flag}`)
    case 'unknown-flag': {
      const remedy = read.suggestion === undefined ? seeHelp : `did you mean --${read.suggestion}? ${seeHelp}`
      return { kind: 'usage', message: `flag provided but not defined: -${read.flag}`, remedy }
    }
    case 'bad-value': {
      const { source, flag, text, isSwitch, reason } = read
      if (source.kind === 'environment') {
        return { kind: 'refused', message: `invalid value "${text}" for ${source.variable}: ${reason}` }
      }
      const what = isSwitch
        ? `invalid boolean value "${text}" for -${flag}`
        : `invalid value "${text}" for flag -${flag}`
      return wrongUsage(`${what}: ${reason}`)
    }
    default:
      return read satisfies never
  }
}

const seeHelp = 'kvd --help lists every flag'

const wrongUsage = (message: string): FlagParseResult => ({ kind: 'usage', message, remedy: seeHelp })

function noteOf(remark: GoFlagNotice): Note {
  if (remark.kind === 'ignored-flag') return { level: 'warn', text: `flag -${remark.flag} is no longer used` }
  const { flag } = remark
  const given = `${remark.variable}=${remark.text}`
  switch (remark.kind) {
    case 'used-variable':
      return { level: 'info', text: `recognized and used environment variable ${given}` }
    case 'shadowed-variable':
      return { level: 'warn', text: `environment variable ${given} is shadowed by the flag --${flag}` }
    case 'unknown-variable':
      return { level: 'warn', text: `unrecognized environment variable ${given}` }
    default:
      return { level: 'warn', text: `environment variable without effect ${given}` }
  }
}

/** The whole help text. */
export const usage = `usage: kvd [flags]
       start the store
       kvd --version
       print the version
       kvd --help
       print this help

You can also set each flag --some-flag as the environment variable ETCD_SOME_FLAG; the flag wins.
${Object.entries(flagGroups)
  .map(([title, group]) => `\n${title} flags:\n\n${Object.entries(group).map(flagLines).join('')}`)
  .join('')}`

function flagLines([name, { default: initial, defaultText, help }]: [string, Flag]): string {
  const shown = typeof initial === 'boolean' || typeof initial === 'number' ? defaultText : `'${defaultText}'`
  return `  --${flagName(name)} ${shown}\n      ${help}\n`
}

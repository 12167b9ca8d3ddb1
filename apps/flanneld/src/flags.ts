/** Reads flanneld's flags and environment, with flannel's error messages. Pure. */
import { type CommandSummary, type Flag, type FlagSetting, flagName, type ParsedFlags } from '@cluster/cli'
import { type ConfigInput, type GoFlagNotice, type GoFlagsResult, readGoStyleFlags } from '@cluster/daemon'
import { nearestWord } from '@cluster/prelude'
import { daemonFlags, environmentPrefix, flagGroups, ignoredFlags, unsupportedFlags } from './flag-table.ts'

/** The value of every flag, and where it comes from. */
export type FlanneldFlagValues = ParsedFlags<typeof daemonFlags>

export type FlagParseResult =
  | { readonly kind: 'run'; readonly settings: FlanneldFlagValues; readonly warnings: readonly string[] }
  /** The first operand names a command, so the daemon does not start. */
  | { readonly kind: 'command' }
  | { readonly kind: 'print'; readonly text: string }
  /** A usage error: the caller prints it to standard error and exits with code 2. */
  | { readonly kind: 'usage'; readonly message: string; readonly remedy: string }
  /** A rejected setting: the caller prints it to standard error and exits with code 1. */
  | { readonly kind: 'refused'; readonly message: string; readonly remedy: string }

/** A command as the daemon lists it. An argument, since commands import this file. */
export type ListedCommand = CommandSummary & {
  /** The word after the name. */
  readonly operand?: string
  /** Replaces `summary`. */
  readonly daemonSummary?: string
}

const seeHelp = 'flanneld --help lists every flag'

const declaration = {
  options: daemonFlags,
  environmentPrefix,
  ignored: ignoredFlags,
  isRefused: (flag: string) => refusalOf(flag) !== undefined,
}

/** Parses the arguments and the environment. A flag wins over its variable; an empty variable counts as unset. */
export function readFlags(
  argv: readonly string[],
  environment: ConfigInput['environment'],
  commands: readonly ListedCommand[],
  version: string,
): FlagParseResult {
  return outcomeOf(readGoStyleFlags(declaration, { argv, environment }), commands, version)
}

/** The daemon's settings from the environment and from flags that a command has parsed. */
export const readFlagsWithEnvironment = (
  environment: ConfigInput['environment'],
  preset: ReadonlyMap<string, FlagSetting>,
): FlagParseResult => outcomeOf(readGoStyleFlags(declaration, { argv: [], environment }, preset), [], '')

function outcomeOf(
  read: GoFlagsResult<typeof daemonFlags>,
  commands: readonly ListedCommand[],
  version: string,
): FlagParseResult {
  switch (read.kind) {
    case 'run':
      return applyRemarks(read, read.remarks)
    case 'help':
      return { kind: 'print', text: daemonHelpText(commands) }
    case 'version':
      return { kind: 'print', text: version }
    case 'malformed':
      return { kind: 'usage', message: `bad flag syntax: ${read.text}`, remedy: seeHelp }
    case 'operand': {
      const names = [...commands.map(({ name }) => name), 'help']
      return !read.followsTerminator && names.includes(read.text)
        ? { kind: 'command' }
        : unknownOperand(read.text, names)
    }
    case 'refused-flag':
      return { kind: 'usage', message: `flag --${read.flag} is refused`, remedy: refusalOf(read.flag) ?? seeHelp }
    case 'no-value':
      return { kind: 'usage', message: `flag needs an argument: --${read.flag}`, remedy: seeHelp }
    case 'unknown-flag': {
      const remedy = read.suggestion === undefined ? seeHelp : `did you mean --${read.suggestion}? ${seeHelp}`
      return { kind: 'usage', message: `flag provided but not defined: -${read.flag}`, remedy }
    }
    case 'bad-value': {
      const { source, flag, text, reason } = read
      const wrong = `is ${JSON.stringify(text)}: ${reason}`
      if (source.kind !== 'environment') return { kind: 'usage', message: `flag --${flag} ${wrong}`, remedy: seeHelp }
      const remedy = 'correct the variable or remove it'
      return { kind: 'refused', message: `variable ${source.variable} ${wrong}`, remedy }
    }
    default:
      return read satisfies never
  }
}

function applyRemarks(settings: FlanneldFlagValues, remarks: readonly GoFlagNotice[]): FlagParseResult {
  const warnings: string[] = []
  for (const remark of remarks) {
    if (remark.kind === 'refused-variable') {
      const remedy = refusalOf(remark.flag) ?? seeHelp
      return { kind: 'refused', message: `variable ${remark.variable} is refused`, remedy }
    }
    if (remark.kind === 'ignored-flag') {
      warnings.push(`flag --${remark.flag} has no effect: ${ignoredFlags.get(remark.flag)?.help}`)
    }
    if (remark.kind === 'unknown-variable') {
      const question = remark.suggestion === undefined ? '' : `; did you mean ${remark.suggestion}?`
      warnings.push(`variable ${remark.variable} is unknown and has no effect${question}`)
    }
  }
  return { kind: 'run', settings, warnings }
}

/** Returns the remedy if a flag is rejected. Every `kube-` flag is, because newer flannel releases add more of them. */
const refusalOf = (name: string): string | undefined =>
  unsupportedFlags.get(name) ?? (name.startsWith('kube-') ? unsupportedFlags.get('kube-subnet-mgr') : undefined)

function unknownOperand(word: string, commands: readonly string[]): FlagParseResult {
  const meant = nearestWord(word, commands)
  const remedy = meant === undefined ? seeHelp : `did you mean flanneld ${meant}?`
  return { kind: 'usage', message: `${JSON.stringify(word)} is neither a flag nor a command`, remedy }
}

/** The whole help text. */
export const daemonHelpText = (commands: readonly ListedCommand[]): string => `usage: flanneld [flags]
       flanneld COMMAND [flags]

Gives this machine a subnet of the overlay, and sets the routes to all others.

  flanneld --etcd-endpoints=http://10.0.0.1:2379 --iface=eth1 --ip-masq
      join the network that PREFIX/config in the store describes
  flanneld check 10.5.34.2
      find the first broken hop on the way to another subnet

commands:

${commands.map(commandRow).join('')}
You can also set each flag --some-flag as the environment variable FLANNELD_SOME_FLAG; the flag wins.
${Object.entries(flagGroups)
  .map(([title, group]) => `\n${title}:\n\n${Object.entries(group).map(flagLines).join('')}`)
  .join('')}
exit codes: 0 stopped by a signal; 1 failed, or another machine has taken the subnet; 2 wrong usage
`

const commandRow = ({ name, operand = '', summary, daemonSummary }: ListedCommand): string =>
  `  ${`${name} ${operand}`.padEnd(13)} ${daemonSummary ?? summary.charAt(0).toLowerCase() + summary.slice(1)}\n`

function flagLines([name, { default: initial, defaultText, help }]: [string, Flag<unknown>]): string {
  const shown = typeof initial === 'boolean' ? `=${defaultText}` : ` ${defaultText === '' ? "''" : defaultText}`
  return `  --${flagName(name)}${shown}\n      ${help}\n`
}

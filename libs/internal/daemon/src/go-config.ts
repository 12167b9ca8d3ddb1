/**
 * Reads options as etcd and flannel do: flags and variables, no file. An empty variable counts as unset, and the first
 * error stops the parsing. Errors and notices are returned as data, so that each program can word them like the Go
 * program that it replaces.
 */

import {
  accumulateFlag,
  type Flag,
  type FlagSetting,
  type FlagSource,
  type Flags,
  flagEnvVariableName,
  flagName,
  goSyntax,
  type ParsedFlags,
  scanArguments,
  withFlagDefaults,
} from '@cluster/cli'
import { parseGoBoolean } from '@cluster/go-text'
import { nearestWord } from '@cluster/prelude'
import type { ConfigInput } from './config-declaration.ts'
import { redactUrlCredentials } from './printable.ts'

export type GoFlagsDeclaration<Options extends Flags> = {
  readonly options: Options
  /** The prefix of the flags' environment variables, such as `ETCD_`. */
  readonly environmentPrefix: string
  /** Flags of other etcd or flannel releases that are accepted and ignored, by name. */
  readonly ignored: ReadonlyMap<string, Flag>
  /** Whether an unsupported etcd or flannel flag must be rejected, because ignoring it would change behaviour. */
  readonly isRefused: (flag: string) => boolean
}

/** A notice about a flag or a variable that does not keep the program from starting. */
export type GoFlagNotice =
  | { readonly kind: 'ignored-flag'; readonly flag: string }
  | {
      readonly kind:
        | 'used-variable'
        | 'shadowed-variable'
        | 'ignored-variable'
        | 'refused-variable'
        | 'unknown-variable'
      readonly variable: string
      readonly text: string
      /** The name of the flag that corresponds to the environment variable. */
      readonly flag: string
      /** The variable that was probably meant. */
      readonly suggestion?: string | undefined
    }

/** The result of `readGoStyleFlags`. Flag names have no dashes. */
export type GoFlagsResult<Options extends Flags> =
  | (ParsedFlags<Options> & { readonly kind: 'run'; readonly remarks: readonly GoFlagNotice[] })
  | { readonly kind: 'help' | 'version' }
  /** An argument that is not a flag. `followsTerminator`: it comes after `--`. */
  | { readonly kind: 'operand'; readonly text: string; readonly followsTerminator: boolean }
  /** Go's "bad flag syntax": `---x`, `-=x`. A lone `-` is reported in the same way. */
  | { readonly kind: 'malformed'; readonly text: string }
  | { readonly kind: 'refused-flag' | 'no-value'; readonly flag: string }
  | { readonly kind: 'unknown-flag'; readonly flag: string; readonly suggestion: string | undefined }
  | {
      readonly kind: 'bad-value'
      readonly source: FlagSource
      readonly flag: string
      readonly text: string
      readonly isSwitch: boolean
      readonly reason: string
    }

/**
 * Reads the command-line flags, then the environment variables of the flags that were not given.
 *
 * @param preset flags that the caller has parsed already, by their key in `options`
 */
export function readGoStyleFlags<Options extends Flags>(
  { options, environmentPrefix, ignored, isRefused }: GoFlagsDeclaration<Options>,
  { argv, environment }: ConfigInput,
  preset: ReadonlyMap<string, FlagSetting> = new Map(),
): GoFlagsResult<Options> {
  const known = new Map(Object.entries(options).map(([name, option]) => [flagName(name), { name, option }]))
  const given = new Map(preset)
  const remarks: GoFlagNotice[] = []
  const lookup = (flag: string) =>
    ['help', 'h', 'version'].includes(flag) || isRefused(flag)
      ? { isSwitch: true }
      : (known.get(flag)?.option ?? ignored.get(flag))

  let followsTerminator = false
  for (const read of scanArguments(argv, lookup, goSyntax)) {
    if (read.kind === 'terminator') {
      followsTerminator = true
      continue
    }
    if (read.kind === 'operand' && read.text === '-' && !followsTerminator) return { kind: 'malformed', text: '-' }
    if (read.kind === 'operand') return { kind: 'operand', text: read.text, followsTerminator }
    if (read.kind === 'malformed') return { kind: 'malformed', text: read.typed }
    if (read.kind === 'unknown') {
      return { kind: 'unknown-flag', flag: read.name, suggestion: nearestWord(read.name, known.keys()) }
    }
    if (read.kind !== 'flag') return { kind: 'no-value', flag: read.name }
    const { name: flag, text } = read
    if (flag === 'help' || flag === 'h') return { kind: 'help' }
    if (flag === 'version') {
      if (parseGoBoolean(text) === false) continue
      return { kind: 'version' }
    }
    if (isRefused(flag)) return { kind: 'refused-flag', flag }
    const found = known.get(flag)
    const option = found?.option ?? ignored.get(flag)
    if (option === undefined) continue
    const value = option.parse(text)
    const source = { kind: 'flag', flag: `--${flag}` } as const
    if (!value.ok) return { kind: 'bad-value', source, flag, text, isSwitch: option.isSwitch, reason: value.error }
    if (found === undefined) remarks.push({ kind: 'ignored-flag', flag })
    else given.set(found.name, { value: accumulateFlag(option, given.get(found.name)?.value, value.value), source })
  }

  const ignoredVariables = new Set([...ignored.keys()].map((flag) => flagEnvVariableName(environmentPrefix, flag)))
  for (const [variable, text] of Object.entries(environment).sort(([one], [other]) => (one < other ? -1 : 1))) {
    if (!variable.startsWith(environmentPrefix) || text === undefined || text === '') continue
    const flag = variable.slice(environmentPrefix.length).toLowerCase().replaceAll('_', '-')
    const found = known.get(flag)
    // Hide the value of an unknown variable whose name suggests a secret, because these notices are logged.
    const shown =
      found === undefined && /PASS?W|SECRET|TOKEN|KEY$/.test(variable) ? '[secret]' : redactUrlCredentials(text)
    const remark = (kind: Exclude<GoFlagNotice['kind'], 'ignored-flag'>, suggestion?: string): void =>
      void remarks.push({ kind, variable, text: shown, flag, suggestion })
    if (found === undefined) {
      if (isRefused(flag)) remark('refused-variable')
      else if (ignoredVariables.has(flagEnvVariableName(environmentPrefix, flag))) remark('ignored-variable')
      else {
        const suggestion = nearestWord(flag, known.keys())
        remark('unknown-variable', suggestion && flagEnvVariableName(environmentPrefix, suggestion))
      }
    } else if (given.has(found.name)) remark('shadowed-variable')
    else {
      const value = found.option.parse(text)
      const source = { kind: 'environment', variable } as const
      if (!value.ok) {
        return { kind: 'bad-value', source, flag, text, isSwitch: found.option.isSwitch, reason: value.error }
      }
      given.set(found.name, { value: value.value, source })
      remark('used-variable')
    }
  }
  return { kind: 'run', ...withFlagDefaults(options, given), remarks }
}

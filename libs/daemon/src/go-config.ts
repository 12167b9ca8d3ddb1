/**
 * Reads options as daemons do that use Go's flag package: no file, an empty variable counts as unset, and the first mistake
 * ends the reading. Mistakes and remarks are data; each program has its own words for them.
 */

import { parseGoBoolean, readGoFlags } from '@cluster/go-text'
import { nearestWord } from '@cluster/prelude'
import { flagName, type OptionSet } from './config-declaration.ts'
import { type ConfigInput, type ConfigSource, type Given, type ValuesAndSources, valuesOf } from './config-values.ts'
import type { Option } from './options.ts'
import { withoutCredentials } from './printable.ts'

export type GoConfigDeclaration<Options extends OptionSet> = {
  readonly options: Options
  /** Such as `ETCD_`. */
  readonly environmentPrefix: string
  /** Flags of other releases that are taken and do nothing, by name. */
  readonly ignored: ReadonlyMap<string, Option<unknown>>
  /** Flags of other releases that would mean something else here. */
  readonly isRefused: (flag: string) => boolean
}

/** What is odd about a flag or a variable. The program starts all the same. */
export type GoConfigRemark =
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
      /** Its name as a flag. */
      readonly flag: string
      /** The variable that was probably meant. */
      readonly meant?: string | undefined
    }

/** Flags without their dashes. */
export type GoConfigReading<Options extends OptionSet> =
  | (ValuesAndSources<Options> & { readonly kind: 'run'; readonly remarks: readonly GoConfigRemark[] })
  | { readonly kind: 'help' | 'version' }
  /** A word that is no flag. */
  | { readonly kind: 'word'; readonly word: string; readonly isBehindDashes: boolean }
  | { readonly kind: 'refused-flag' | 'no-value'; readonly flag: string }
  | { readonly kind: 'unknown-flag'; readonly flag: string; readonly meant: string | undefined }
  | {
      readonly kind: 'bad-value'
      readonly source: ConfigSource
      readonly flag: string
      readonly text: string
      readonly isSwitch: boolean
      readonly reason: string
    }

/** Reads flags, then the variables of those that were not given. */
export function readGoConfig<Options extends OptionSet>(
  { options, environmentPrefix, ignored, isRefused }: GoConfigDeclaration<Options>,
  { argv, environment }: ConfigInput,
): GoConfigReading<Options> {
  const known = new Map(Object.entries(options).map(([name, option]) => [flagName(name), { name, option }]))
  const given = new Map<string, Given>()
  const remarks: GoConfigRemark[] = []
  const kindOf = (flag: string): 'switch' | 'value' | undefined => {
    if (['help', 'h', 'version'].includes(flag) || isRefused(flag)) return 'switch'
    const option = known.get(flag)?.option ?? ignored.get(flag)
    return option && (option.whenBare === undefined ? 'value' : 'switch')
  }

  for (const read of readGoFlags(argv, kindOf)) {
    if (read.kind === 'no-value') return { kind: 'no-value', flag: read.name }
    if (read.kind === 'unknown') {
      return { kind: 'unknown-flag', flag: read.name, meant: nearestWord(read.name, known.keys()) }
    }
    if (read.kind === 'rest') {
      const [word] = read.words
      if (word !== undefined) return { kind: 'word', word, isBehindDashes: read.isBehindDashes }
      break
    }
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
    if (!value.ok) return { kind: 'bad-value', source, flag, text, isSwitch: isSwitch(option), reason: value.error }
    if (found === undefined) remarks.push({ kind: 'ignored-flag', flag })
    else {
      const before = given.get(found.name)?.value
      const isMore = option.repeats && Array.isArray(before) && Array.isArray(value.value)
      given.set(found.name, { value: isMore ? [...before, ...value.value] : value.value, source })
    }
  }

  const others = new Set([...ignored.keys()].map(variableForm))
  for (const [variable, text] of Object.entries(environment).sort(([one], [other]) => (one < other ? -1 : 1))) {
    if (!variable.startsWith(environmentPrefix) || text === undefined || text === '') continue
    const flag = variable.slice(environmentPrefix.length).toLowerCase().replaceAll('_', '-')
    const found = known.get(flag)
    // Remarks are logged. A variable that nobody knows may be the secret of another program, or a mistyped one.
    const shown =
      found === undefined && /PASS?W|SECRET|TOKEN|KEY$/.test(variable) ? '[secret]' : withoutCredentials(text)
    const remark = (kind: Exclude<GoConfigRemark['kind'], 'ignored-flag'>, meant?: string): void =>
      void remarks.push({ kind, variable, text: shown, flag, meant })
    if (found === undefined) {
      if (isRefused(flag)) remark('refused-variable')
      else if (others.has(variableForm(flag))) remark('ignored-variable')
      else {
        const meant = nearestWord(flag, known.keys())
        remark('unknown-variable', meant && environmentPrefix + variableForm(meant))
      }
    } else if (given.has(found.name)) remark('shadowed-variable')
    else {
      const value = found.option.parse(text)
      const source = { kind: 'environment', variable } as const
      if (!value.ok) {
        return { kind: 'bad-value', source, flag, text, isSwitch: isSwitch(found.option), reason: value.error }
      }
      given.set(found.name, { value: value.value, source })
      remark('used-variable')
    }
  }
  return { kind: 'run', ...valuesOf(options, given), remarks }
}

const isSwitch = ({ whenBare }: Option<unknown>): boolean => whenBare !== undefined

const variableForm = (flag: string): string => flag.toUpperCase().replaceAll('-', '_')

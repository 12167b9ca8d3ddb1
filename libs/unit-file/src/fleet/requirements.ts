/**
 * Reads the scheduling requirements in the [X-Fleet] section. Rules: docs/rules/fleet.md §2.5 to §2.8;
 * the default `cluster` dialect fixes the bugs of fleet 1.0 that are listed there as traps 33 to 37.
 */

import { valueOr } from '@cluster/prelude'
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedKeepEscapesSyntax, splitWords } from '../syntax/words.ts'
import {
  buildRequirements,
  type FleetRequirements,
  fleetKeys,
  isFleetTrue,
  readFleetRequirements,
} from './fleet-options.ts'
import { expandFleetSpecifiers } from './fleet-specifiers.ts'
import { joinContinuationLines, type UnitParserDialect } from './read-options.ts'

/**
 * Reads a unit's requirements. Values for which `checkRequirements` reports an error are ignored.
 *
 * @param unitName used to expand specifiers; they stay unexpanded if it has no dot
 * @param options all options of the unit; only those in `X-Fleet` are read
 */
export const readRequirements = (
  unitName: string,
  options: readonly UnitOption[],
  rules: UnitParserDialect = 'cluster',
): FleetRequirements =>
  rules === 'fleet' ? readFleetRequirements(unitName, options) : requirementsIn(valuesIn(unitName, options).values)

/** Whether a unit has an effective `AtMostOne=true`. It has no effect on a global unit. */
export function hasAtMostOne(unitName: string, options: readonly UnitOption[]): boolean {
  if (!options.some(({ name }) => name === 'AtMostOne')) return false
  const { values } = valuesIn(unitName, options)
  return atMostOneIn(values) !== undefined && !requirementsIn(values).global
}

/** One word of a requirement, with specifiers expanded. */
export type Value = { readonly text: string; readonly option: UnitOption }

type Values = { readonly values: readonly Value[]; readonly unreadable: readonly UnitOption[] }

export function valuesIn(unitName: string, options: readonly UnitOption[]): Values {
  const unreadable: UnitOption[] = []
  const values = options.flatMap((option): readonly Value[] => {
    if (option.section !== 'X-Fleet') return []
    const words = wordsOf(option)
    if (words === undefined) unreadable.push(option)
    return (words ?? []).map((text) => ({ text: expandFleetSpecifiers(unitName, text), option }))
  })
  return { values, unreadable }
}

const listKeys: ReadonlySet<string> = new Set([
  ...fleetKeys.machineOf,
  ...fleetKeys.metadata,
  ...fleetKeys.conflicts,
  ...fleetKeys.replaces,
])

/** Splits a value into words; undefined if a quote is unclosed. Keeps backslashes for globs and escaped unit names. */
function wordsOf({ name, value: written }: UnitOption): readonly string[] | undefined {
  const value = joinContinuationLines(written)
  if (!listKeys.has(name) && !/["']/.test(value)) return [value]
  return valueOr(splitWords(value, quotedKeepEscapesSyntax), undefined)
}

const valuesOf = (values: readonly Value[], keys: readonly string[]): readonly Value[] =>
  keys.flatMap((key) => values.filter(({ option }) => option.name === key))

export const requirementsIn = (values: readonly Value[]): FleetRequirements =>
  buildRequirements((keys) => valuesOf(values, keys).map(({ text }) => text), blanks)

const blanks = /[ \t\n\r]+/

/** The last `AtMostOne=` option, if its value is true. */
export function atMostOneIn(values: readonly Value[]): UnitOption | undefined {
  const last = valuesOf(values, fleetKeys.atMostOne).at(-1)
  return last !== undefined && isFleetTrue(last.text) ? last.option : undefined
}

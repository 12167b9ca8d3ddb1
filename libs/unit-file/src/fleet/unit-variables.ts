/** What a unit's text says about the variables in its commands. systemd.exec(5), "Environment". */
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { serviceValues } from './read-options.ts'

export type UnitVariables = {
  /** Replaces the variables that `Environment=` sets, and leaves the others. */
  readonly expand: (text: string) => string
  /** Whether `expand` gives the only possible value. An `EnvironmentFile=` may override any variable. */
  readonly isKnown: (text: string) => boolean
}

export function readVariables(options: readonly UnitOption[]): UnitVariables {
  const lookUp = (name: string): string | undefined =>
    serviceValues(options, 'Environment')
      .flatMap(({ value }) => wordsUntilError(value, quotedWordSyntax).words)
      .findLast((word) => word.startsWith(`${name}=`))
      ?.slice(name.length + 1)
  const expand = (text: string): string =>
    text.replace(/\$\{?(\w+)\}?/g, (variable, name: string) => lookUp(name) ?? variable)
  const isKnown = (text: string): boolean =>
    !text.includes('$') || (!expand(text).includes('$') && serviceValues(options, 'EnvironmentFile').length === 0)
  return { expand, isKnown }
}

/** What a unit's text says about the variables in its commands. systemd.exec(5), "Environment". */
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { serviceValues } from './read-options.ts'

export type UnitVariables = {
  /** Replaces the variables that `Environment=` sets, and leaves the others. */
  readonly expand: (text: string) => string
  /** Whether `expand` gives the only possible value. An `EnvironmentFile=` or a script may override a variable. */
  readonly isKnown: (text: string) => boolean
}

// `docker create` and `podman pod create` stand in ExecStartPre=, and a dump may be written when the service stops.
export const commandKeys = ['ExecStart', 'ExecStartPre', 'ExecStartPost', 'ExecStop', 'ExecStopPost']

const variablePattern = /\$(?:\{(\w+)\}|(\w+))/g

/** Whether a shell script assigns the variable, or reads a file that may. */
const mayAssign = (command: string, name: string): boolean =>
  new RegExp(`(?:c\\s+["']|[;&(])[\\s\\\\]*(?:(?:export\\s+)?${name}=|(?:\\.|source)\\s)`).test(command)

export function readVariables(options: readonly UnitOption[]): UnitVariables {
  const lookUp = (name: string): string | undefined =>
    serviceValues(options, 'Environment')
      .flatMap(({ value }) => wordsUntilError(value, quotedWordSyntax).words)
      .findLast((word) => word.startsWith(`${name}=`))
      ?.slice(name.length + 1)
  const expand = (text: string): string =>
    text.replace(variablePattern, (variable, braced?: string, bare = '') => lookUp(braced ?? bare) ?? variable)
  const mayBeOverridden = (name: string): boolean =>
    serviceValues(options, 'EnvironmentFile').length > 0 ||
    commandKeys.some((key) => serviceValues(options, key).some(({ value }) => mayAssign(value, name)))
  const isKnown = (text: string): boolean =>
    !/[$`]/.test(expand(text)) &&
    ![...text.matchAll(variablePattern)].some(([, braced, bare = '']) => mayBeOverridden(braced ?? bare))
  return { expand, isKnown }
}

/** Suggests what an operator may have meant by an argument that names neither a unit nor a file. */

import { hasFleetUnitType } from '@cluster/unit-file/internal'
import type { OpsContext } from '../context.ts'
import { quadletSuffix } from '../files/quadlet-types.ts'
import { baseName, isTemplate, siblingPath, templateNameOfInstance } from '../files/unit-argument.ts'
import { suggestNames } from './require-name.ts'
import { parseName } from './resolve-names.ts'
import type { SubmissionError } from './submission.ts'
import type { SubmitOptions } from './submit.ts'

/** One line: how to name the folder that the argument names, or similar unit names. `undefined` if there is neither. */
export async function suggestArgumentFix(
  context: OpsContext,
  error: SubmissionError,
  { verb, files }: Pick<SubmitOptions, 'verb' | 'files'>,
): Promise<string | undefined> {
  if (error.kind === 'no-application') return await suggestNames(context, parseName(error.path))
  if (error.kind !== 'no-unit' && error.kind !== 'no-template') return undefined
  const { argument } = error
  const folder = argument.path.replace(/\/?\.service$/, '')
  if ((await files.glob(`${folder}/*`)).some((file) => quadletSuffix.test(file) || hasFleetUnitType(file)))
    return `${folder} is a folder; for all of it: fleetctl ${verb === 'start' ? verb : 'apply'} ${folder}/`
  const siblings = (await files.glob(siblingPath(argument.path, '*'))).filter(hasFleetUnitType)
  return await suggestNames(context, parseName(argument.typed), (stored) => [
    ...new Set([...stored, ...siblings.map(baseName)].flatMap((name) => startedLike(argument.name, name))),
  ])
}

/**
 * Turns the existing name `known` into a suggestion for the mistyped `unit`. For an instance, only templates
 * count, with the instance name filled in.
 */
function startedLike(unit: string, known: string): readonly string[] {
  const template = templateNameOfInstance(unit)
  if (template === undefined) return isTemplate(known) ? [] : [known]
  return isTemplate(known) ? [known.replace('@', unit.slice(unit.indexOf('@'), unit.lastIndexOf('.')))] : []
}

/** Replaces the templates, patterns and applications of a what-if question by the units that the commands would change. */
import { selectUnitsToRun } from '../units/load-only.ts'
import { requireNames, requireOneUnit, unknownNameError } from '../units/require-name.ts'
import { type NameContext, resolveNames } from '../units/resolve-names.ts'
import type { Question } from './questions.ts'
import type { WhatIfQuestion } from './what-if.ts'

/** @throws FleetOpsError `fleet-ops/not-found` or `fleet-ops/ambiguous-name` */
export async function resolveQuestionNames(context: NameContext, question: WhatIfQuestion): Promise<WhatIfQuestion> {
  if (question.kind === 'remove') {
    const { units } = await requireNames(context, question.units, { includesTemplates: true })
    return { kind: 'remove', units: units.map(({ name }) => name) }
  }
  if (question.kind !== 'all') return question
  const questions: Question[] = []
  for (const each of question.questions) questions.push({ ...each, args: await resolveArguments(context, each) })
  return { kind: 'all', questions }
}

async function resolveArguments(context: NameContext, { kind, args }: Question): Promise<readonly string[]> {
  const [first = '', ...rest] = args
  if (kind === 'edit' || kind === 'move') return [(await requireOneUnit(context, first)).typed, ...rest]
  if (kind !== 'start' && kind !== 'stop' && kind !== 'remove') return args
  const selection = await resolveNames(context, args, { includesTemplates: kind === 'remove' })
  // A single unit need not be stored: the question may start a new instance.
  const unknown = selection.names.find((each) => each.kind !== 'unit' && !each.exists)
  if (unknown !== undefined) throw await unknownNameError(context, unknown)
  const units = kind === 'start' ? (await selectUnitsToRun(context, selection)).toRun : selection.units
  return [
    ...selection.names.flatMap((each) => (each.kind === 'unit' ? each.typed : [])),
    ...units.flatMap(({ name }) => (selection.implied.has(name) ? name : [])),
  ]
}

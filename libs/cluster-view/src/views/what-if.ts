/** The answer to a stack of what-if questions, with remedies for the units that would have no place. */
import {
  joinTruncated,
  machineArgument,
  parseQuestions,
  planQuestions,
  type Question,
  type QuestionScenario,
  renderQuestions,
  shellQuoted,
} from '@cluster/fleet-ops'
import { createPlannerYielding, findRemedies, type Remedy, remedyText } from '@cluster/scheduler'
import type { Cluster } from '../cluster.ts'
import { plannerWithBrake } from '../loss-effects.ts'
import { limitPrediction, type Prediction, predict } from '../prediction.ts'
import { slicedView } from '../view.ts'
import { questionOfRemedy } from '../what-if-question.ts'

/** `q` is the text of `renderQuestions`. `limit` bounds each list; default 50. */
export type WhatIfQuery = { readonly q: string; readonly limit?: number | undefined }

export type WhatIfAnswer = { readonly headline: string; readonly command: string } & (
  | { readonly kind: 'empty' }
  /** A question does not apply to this cluster. */
  | { readonly kind: 'invalid'; readonly problem: string }
  | (Prediction & {
      readonly kind: 'answer'
      /** The IDs of the machines that are assumed lost. */
      readonly lost: readonly string[]
      /** Tested changes that would place a unit. Each `q` is the stack with that change. */
      readonly remedies: readonly { readonly unit: string; readonly text: string; readonly q: string }[]
    })
)

export const whatIfView = slicedView(function* (
  cluster,
  { q, limit = 50 }: WhatIfQuery,
): Generator<WhatIfAnswer | undefined> {
  const questions = parseQuestions(q)
  const invalid = (problem: string): WhatIfAnswer => ({
    kind: 'invalid',
    headline: 'This question has no answer',
    problem: `${problem.charAt(0).toUpperCase()}${problem.slice(1)}`,
    command: anyLossCommand,
  })
  if (!questions.ok) return yield invalid(questions.error)
  if (questions.value.length === 0)
    return yield { kind: 'empty', headline: 'What if a machine is lost, drained or changed?', command: anyLossCommand }
  const scenario = planQuestions(questions.value, plannerWithBrake(cluster), cluster.snapshot())
  if (!scenario.ok) return yield invalid(scenario.error)
  const prediction = predict(cluster, scenario.value)
  const answer = {
    ...limitPrediction(prediction, limit),
    kind: 'answer',
    headline: `${premiseOf(cluster, questions.value)}, ${prediction.verdict}`,
    command: commandOf(questions.value),
    lost: scenario.value.lost,
    remedies: [],
  } as const
  yield answer
  const explained = prediction.unplaced.items.flatMap(({ unit, reasons }) => (reasons.length > 0 ? unit : []))
  if (explained.length > 0)
    yield { ...answer, remedies: yield* remediesFor(cluster, explained, scenario.value, questions.value) }
})

const anyLossCommand = 'fleetctl what-if lose --any 1'

function* remediesFor(
  cluster: Cluster,
  units: readonly string[],
  { changes }: QuestionScenario,
  stack: readonly Question[],
) {
  const shared = plannerWithBrake(cluster)
  const after = yield* createPlannerYielding(shared.state(), shared.policy)
  after.applyAll(changes)
  const nameOf = (id: string): string => (cluster.machines.has(id) ? machineArgument(id, cluster.machines) : id)
  const found = []
  for (const unit of units) {
    yield undefined
    // A unit that waits for its peer is helped by that peer's remedies.
    if (after.unitByName(unit)?.requirements.machineOf.some((peer) => units.includes(peer))) continue
    const all = findRemedies(after, unit, { most: 100 })
    const firstOfKind = all.filter((remedy, at) => all.findIndex(({ kind }) => kind === remedy.kind) === at)
    // Bringing back the machine would only take the question back.
    for (const remedy of firstOfKind
      .filter((each) => each.kind !== 'add-machine' || each.machine === undefined)
      .slice(0, 2)) {
      const question = questionOfRemedy(remedy, nameOf)
      found.push({ unit, text: tryText(cluster, remedy, question), q: renderQuestions([...stack, question]) })
    }
  }
  return found
}

function tryText({ withLabels }: Cluster, remedy: Remedy, { kind, args: [first, ...rest] }: Question): string {
  if (kind === 'relabel') return `Try with ${rest.join(' ')} on ${first}`
  if (kind === 'edit') return `Try without ${rest.map((line) => withLabels(line.slice(1))).join(' ')}`
  return `Try ${kind === 'add' ? '' : 'to '}${withLabels(remedyText(remedy))}`
}

const participles: Readonly<Record<Question['kind'], string>> = {
  lose: 'lost',
  drain: 'drained',
  cordon: 'cordoned',
  uncordon: 'uncordoned',
  add: 'added',
  recover: 'back',
  relabel: 'relabelled',
  start: 'started',
  stop: 'stopped',
  remove: 'removed',
  edit: 'edited',
  move: 'moved',
}

/** `Without fra-b1`, `With fra-b1 drained`, `After these 3 changes`. */
function premiseOf({ withLabels }: Cluster, questions: readonly Question[]): string {
  const [first, ...others] = questions
  const names = (args: readonly string[]): string =>
    args.length === 2 ? args.map(withLabels).join(' and ') : joinTruncated(args.map(withLabels), 2)
  if (questions.every(({ kind }) => kind === 'lose')) return `Without ${names(questions.flatMap(({ args }) => args))}`
  if (first === undefined || others.length > 0) return `After these ${questions.length} changes`
  const { kind, args } = first
  if (kind === 'add') return 'With one more machine'
  const isAboutFirst = kind === 'relabel' || kind === 'edit' || kind === 'move' || kind === 'recover'
  return `With ${names(isAboutFirst ? args.slice(0, 1) : args)} ${participles[kind]}`
}

function commandOf(questions: readonly Question[]): string {
  const args = questions.flatMap((question) => question.args)
  const kind = questions[0]?.kind
  const isPlain =
    (kind === 'lose' || kind === 'drain' || kind === 'remove') &&
    questions.every((question) => question.kind === kind) &&
    !args.some((arg) => /^-|=/.test(arg))
  const words = isPlain ? [kind, ...args] : ['all', renderQuestions(questions)]
  return `fleetctl what-if ${words.map(shellQuoted).join(' ')}`
}

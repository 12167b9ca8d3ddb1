/** `fleetctl what-if`: simulates a change locally, on one snapshot of the cluster. Not in the original. */

import {
  booleanFlag,
  exitCodes,
  type Invocation,
  type OutputForm,
  outputFlag,
  paintFor,
  printJson,
  renderTable,
  startProgress,
} from '@cluster/cli'
import {
  type Consequences,
  consequencesOf,
  consequencesOfLoss,
  expandPatterns,
  type FleetSnapshot,
  findMachines,
  machineLabel,
  noticeText,
  parseUnitArguments,
  planWhatIf,
  pluralize,
  questionText,
  readSnapshot,
  readUnitFiles,
  resolveUnits,
  runYielding,
  type UnitArgument,
  type WhatIfPlan,
  type WhatIfQuestion,
  whatIfErrorLines,
} from '@cluster/fleet-ops'
import { nearestWords, ok, type Result } from '@cluster/prelude'
import { createPlanner, type LossOutcome, type LossProgress, type Planner, whatIfLost } from '@cluster/scheduler'
import { parseQuestion, questionFlags, type UnresolvedQuestion } from '../arguments/what-if-question.ts'
import type { FleetContext } from '../context.ts'
import { fullFlag, machineCompletions, showAllFlag } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { hint, log } from '../print/log.ts'
import { consequencesJson, plainConsequences, renderConsequences } from '../print/what-if-report.ts'

type WhatIfRun = {
  readonly context: FleetContext
  readonly planner: Planner
  readonly snapshot: FleetSnapshot
  readonly question: WhatIfQuestion
  /** The question as a sentence. */
  readonly title: string
  readonly options: {
    readonly form: OutputForm
    readonly all: boolean
    readonly full: boolean
    /** Exit with 1 if a unit would be left without a machine. */
    readonly failOnUnplaced: boolean
  }
}

const whatIfFlags = {
  all: showAllFlag,
  ...questionFlags,
  failOnUnplaced: booleanFlag({ help: 'Exit with 1 if a unit would find no machine' }),
  full: fullFlag,
  output: outputFlag,
}

export const command = fleetCommand({
  usage: 'drain|lose MACHINE... | lose --any N | lose --by KEY | add-machine | add|edit FILE... | remove UNIT...',
  description:
    'Shows which units would move, which would find no machine and why, and the load of machines before and after.\n' +
    '"lose --any 2" tries every two machines, "lose --by zone" every zone, and shows the worst case.\n' +
    'With --fail-on-unplaced, exits with 1 if a unit would find no machine.',
  examples: [
    { line: 'fleetctl what-if drain m1', about: 'Before you switch the machine off' },
    { line: 'fleetctl what-if lose --any 2 --fail-on-unplaced', about: 'In CI: may any two machines fail?' },
    { line: 'fleetctl what-if add units/*.service', about: 'Do these units fit?' },
    { line: 'fleetctl what-if add-machine --metadata disk=ssd', about: 'Would one more machine help?' },
  ],
  flags: whatIfFlags,
  completions: ['add', 'add-machine', 'drain', 'edit', 'lose', 'remove'],
  completionsFrom: machineCompletions,
  quadlet: 'start',
  run,
})

async function run(context: FleetContext, invocation: Invocation<typeof whatIfFlags>): Promise<number> {
  const { flags } = invocation
  const { io, fleet, signal } = context
  const asked = parseQuestion(invocation)
  if (!asked.ok) {
    io.stderr.write(`${asked.error.message}\nExample: fleetctl what-if ${asked.error.example}\n`)
    return exitCodes.usage
  }
  const named = asked.value
  try {
    const [snapshot, found] = await Promise.all([readSnapshot(fleet, signal), withUnits(context, named)])
    const question = withMachines(found, snapshot)
    if (!question.ok) {
      io.stderr.write(`No answer: ${question.error}\n`)
      return exitCodes.failed
    }
    const planner = createPlanner(snapshot.state)
    const plan = planWhatIf(question.value, planner, snapshot)
    if (!plan.ok) {
      const lines = whatIfErrorLines(plan.error, (unit) => nearestWords(unit, [...snapshot.units.keys()]))
      io.stderr.write(lines.map((line) => `${line}\n`).join(''))
      return exitCodes.failed
    }
    const options = {
      form: flags.output,
      all: flags.all,
      full: flags.full,
      failOnUnplaced: flags.failOnUnplaced,
    }
    const title = questionText(question.value, (id) => machineLabel(id, snapshot.machines), planner.machines().length)
    const asking = { context, planner, snapshot, question: question.value, title, options }
    return plan.value.kind === 'changes' ? answerChanges(asking, plan.value) : await answerSets(asking, plan.value)
  } catch (error) {
    return printFailure(context, 'Error reading the cluster: ', error)
  }
}

/** Reads the files of the units that the question names. */
async function withUnits(context: FleetContext, question: UnresolvedQuestion): Promise<WhatIfQuestion> {
  const { files } = context
  switch (question.kind) {
    case 'remove':
      return { kind: 'remove', units: (await inCluster(context, question.units)).map(({ name }) => name) }
    case 'add':
    case 'edit': {
      const units = parseUnitArguments(await expandPatterns(question.units, files))
      return { kind: question.kind, units, files: await readUnitFiles(files, units) }
    }
    default:
      return question
  }
}

/** Resolves the question's machine arguments to IDs. The error is a one-line message. */
function withMachines(question: WhatIfQuestion, { machines }: FleetSnapshot): Result<WhatIfQuestion, string> {
  if (question.kind !== 'lose' && question.kind !== 'drain') return ok(question)
  const found = findMachines(question.machines, machines)
  return found.ok ? ok({ ...question, machines: found.value.map(({ id }) => id) }) : found
}

/** For `--by KEY`, returns a function that names a set `KEY=VALUE`. Other sets are shown as lists of machines. */
function setNames({ question, snapshot }: WhatIfRun): ((machines: readonly string[]) => string) | undefined {
  if (question.kind !== 'lose-sets' || question.which.kind !== 'metadata') return undefined
  const { key } = question.which
  return ([first = '']) => `${key}=${snapshot.machines.get(first)?.metadata[key] ?? ''}`
}

/** Expands patterns. One without a match is kept, so that it is reported as a missing unit. */
async function inCluster(context: FleetContext, names: readonly string[]): Promise<readonly UnitArgument[]> {
  const { units, unmatched } = await resolveUnits(context, names, { templates: true })
  return [...units, ...parseUnitArguments(unmatched)]
}

function answerChanges(asking: WhatIfRun, plan: Extract<WhatIfPlan, { kind: 'changes' }>): number {
  const { context, planner, snapshot, question, title, options } = asking
  const { io } = context
  for (const notice of plan.notices) log(context, 'WARN', noticeText(notice))
  const consequences = consequencesOf(planner, plan, snapshot)
  if (options.form === 'json') {
    const facts = consequencesJson(consequences, snapshot.machines)
    printJson(io, { question: questionJson(question, title), consequences: facts })
  } else if (options.form === 'plain') io.stdout.write(plainConsequences(consequences))
  else io.stdout.write(`${title}\n\n${rendered(asking, consequences)}`)
  return options.failOnUnplaced && consequences.unplaced.length > 0 ? exitCodes.failed : exitCodes.done
}

const rendered = ({ context, snapshot, question, options }: WhatIfRun, consequences: Consequences): string => {
  const { io, settings } = context
  return renderConsequences(consequences, {
    machines: snapshot.machines,
    paint: paintFor(io.stdout, io.env, { noColor: settings.noColor }),
    all: options.all,
    full: options.full,
    width: io.stdout.isTerminal ? (io.stdout.columns ?? 80) : undefined,
    isDrain: question.kind === 'drain',
  })
}

async function answerSets(asking: WhatIfRun, { sets }: Extract<WhatIfPlan, { kind: 'sets' }>): Promise<number> {
  const { context, planner, snapshot, options } = asking
  const { io, clock, signal } = context
  const progress = startProgress(io, clock)
  const each: LossOutcome[] = []
  const steps = whatIfLost(planner, sets)
  const { last, isComplete } = await runYielding(
    setNames(asking) === undefined ? steps : collectOutcomes(steps, each),
    {
      clock,
      signal,
      onSlice: (so) => progress.show(progressText(so)),
    },
  )
  progress.clear()
  if (last === undefined) return exitCodes.done
  const { worst } = last
  const consequences = worst && consequencesOfLoss(planner, worst, snapshot)
  if (options.form === 'json') printJson(io, setsJson(asking, { last, isComplete, each, consequences }))
  else if (options.form === 'plain') io.stdout.write(plainSets(each, worst))
  else io.stdout.write(setsText(asking, { last, isComplete, each, consequences }))
  if (!isComplete) {
    io.stderr.write(`Interrupted after ${last.done} of ${last.total} sets: this is the worst so far.\n`)
    return exitCodes.interrupted
  }
  if (!options.failOnUnplaced || last.failing === 0) return exitCodes.done
  hint(context, '--fail-on-unplaced: some set leaves a unit without a machine')
  return exitCodes.failed
}

/** Collects the outcome of every set into `each`. Used only with `--by`, which yields few sets. */
function* collectOutcomes(
  steps: Iterable<LossProgress>,
  each: LossOutcome[],
): Generator<LossProgress, void, undefined> {
  for (const step of steps) {
    if (step.latest !== undefined) each.push(step.latest)
    yield step
  }
}

const progressText = ({ done, total, failing, worst }: LossProgress): string => {
  const unplaced = worst?.outcome.newlyUnplaced.length ?? 0
  const so =
    failing === 0
      ? 'all units keep a machine'
      : `${failing} ${failing === 1 ? 'leaves' : 'leave'} units without a machine, at worst ${unplaced}`
  return `${done} of ${total} sets, so far ${so}`
}

type SetsAnswer = {
  readonly last: LossProgress
  readonly isComplete: boolean
  readonly each: readonly LossOutcome[]
  readonly consequences: Consequences | undefined
}

function setsText(asking: WhatIfRun, { last, isComplete, each, consequences }: SetsAnswer): string {
  const { snapshot, options } = asking
  const { failing, worst, done, total } = last
  const count = isComplete ? pluralize(total, 'set') : `${done} of ${pluralize(total, 'set')} looked at`
  const verdict =
    failing === 0
      ? 'every unit keeps a machine in each'
      : `${failing} of them ${failing === 1 ? 'leaves' : 'leave'} units without a machine`
  const nameOf = setNames(asking)
  const table = nameOf === undefined || each.length < 2 ? '' : `\n${setsTable(each, nameOf, options.all)}`
  const head = `${asking.title}\n${total === 1 ? '' : `\n${count}: ${verdict}.\n${table}`}`
  if (worst === undefined || consequences === undefined) return head
  const cells = worst.machines.map((id) => machineLabel(id, snapshot.machines, { full: options.full }))
  const name =
    nameOf === undefined ? cells.join(', ') : `${nameOf(worst.machines)} (${pluralize(cells.length, 'machine')})`
  const title = total === 1 ? '' : `\n${isComplete ? 'The worst' : 'The worst so far'}: ${name}\n`
  return `${head}${title}\n${rendered(asking, consequences)}`
}

/** At most this many sets are shown, the worst first. */
const shownMax = 20

function setsTable(
  each: readonly LossOutcome[],
  nameOf: (machines: readonly string[]) => string,
  all: boolean,
): string {
  const sorted = [...each].sort(
    ({ outcome: one }, { outcome: other }) =>
      other.newlyUnplaced.length - one.newlyUnplaced.length || other.moves.length - one.moves.length,
  )
  const shown = all ? sorted : sorted.slice(0, shownMax)
  const rows = shown.map(({ machines, outcome }) => [
    `  ${nameOf(machines)}`,
    String(machines.length),
    String(outcome.moves.length),
    String(outcome.newlyUnplaced.length),
  ])
  const left = sorted.length - shown.length
  const more = left > 0 ? `  and ${left} more (--all names them)\n` : ''
  return renderTable([['  SET', 'MACHINES', 'MOVES', 'WITHOUT A MACHINE'], ...rows]) + more
}

const plainSets = (each: readonly LossOutcome[], worst: LossOutcome | undefined): string =>
  (each.length > 0 ? each : worst === undefined ? [] : [worst])
    .map(({ machines, outcome }) =>
      ['set', machines.join(','), outcome.moves.length, outcome.newlyUnplaced.length].join('\t'),
    )
    .map((line) => `${line}\n`)
    .join('')

function setsJson(asking: WhatIfRun, { last, isComplete, each, consequences }: SetsAnswer): unknown {
  const { snapshot, question, title } = asking
  const nameOf = setNames(asking)
  const { done, total, failing, worst } = last
  const setJson = ({ machines, outcome }: LossOutcome) => ({
    name: nameOf?.(machines) ?? null,
    machines,
    moves: outcome.moves.length,
    unplaced: outcome.newlyUnplaced.length,
  })
  return {
    question: questionJson(question, title),
    sets: { total, done, failing, isComplete },
    each: nameOf === undefined ? null : each.map(setJson),
    worst: worst === undefined ? null : setJson(worst),
    consequences: consequences === undefined ? null : consequencesJson(consequences, snapshot.machines),
  }
}

const questionJson = (question: WhatIfQuestion, text: string): unknown => ({ kind: question.kind, text })

/** `fleetctl what-if`: simulates a change locally, on one snapshot of the cluster. Not in the original. */

import {
  booleanFlag,
  exitCodes,
  type FlagValues,
  outputFlag,
  printJson,
  renderLines,
  startProgress,
} from '@cluster/cli'
import {
  type FileReadResult,
  type FleetSnapshot,
  type PlacementImpact,
  parseUnitArguments,
  planWhatIf,
  predictPlacementImpact,
  readSnapshot,
  readUnitFiles,
  type WhatIfPlan,
  type WhatIfQuestion,
} from '@cluster/fleet-ops'
import {
  expandFileGlobs,
  findMachines,
  findUnitsWithData,
  findUpMachine,
  machineLabel,
  parseName,
  pluralize,
  predictMachineLossImpact,
  renderWhatIfQuestion,
  requireNames,
  runCooperatively,
  submissionNoticeText,
  whatIfErrorLines,
} from '@cluster/fleet-ops/internal'
import { nearestWords } from '@cluster/prelude/internal'
import { revisionMembers } from '@cluster/rollout/internal'
import { createPlanner, type LossSimulationProgress, type MachineLossOutcome, type Planner } from '@cluster/scheduler'
import { simulateMachineLosses } from '@cluster/scheduler/internal'
import { readOptionsOrEmpty, renderOptions } from '@cluster/unit-file'
import { fleetSettingKeys } from '@cluster/unit-file/internal'
import { readDirectory } from '../applications/plan-directory.ts'
import { parseWhatIfArgs, type UnresolvedWhatIfArgs, whatIfScenarioFlags } from '../arguments/what-if-question.ts'
import type { FleetContext } from '../context.ts'
import { fullIdsFlag, machineCompletionArgs, showAllFlag } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import {
  FleetctlError,
  printErrorLines,
  printHint,
  printLogLine,
  printUsage,
  unwrapOrThrow,
} from '../print/messages.ts'
import { detectTextStyle, renderTruncatedTable, type TextStyle } from '../print/text-style.ts'
import {
  renderLeftBehind,
  renderWhatIfReport,
  renderWhatIfTsv,
  type WhatIfReportStyle,
  whatIfReportToJson,
} from '../print/what-if-report.ts'

type WhatIfRun = {
  readonly context: FleetContext
  readonly planner: Planner
  readonly snapshot: FleetSnapshot
  readonly question: WhatIfQuestion
  /** The report's heading: `What if 1a000000... is lost?` */
  readonly title: string
  readonly flags: FlagValues<typeof whatIfFlags>
  readonly style: WhatIfReportStyle
}

const whatIfFlags = {
  all: showAllFlag,
  ...whatIfScenarioFlags,
  failOnUnplaced: booleanFlag({ help: 'Exit with 1 if a unit would find no machine' }),
  full: fullIdsFlag,
  output: outputFlag,
}

export const command = defineFleetCommand({
  usage:
    'drain|lose MACHINE... | lose --any N | lose --by KEY | add-machine | add|edit FILE... | remove UNIT... | all CHANGES',
  description:
    'Shows which units would move, which would find no machine and why, and the load of machines before and after.\n' +
    '"lose --any 2" tries every two machines, "lose --by zone" every zone, and shows the worst case.\n' +
    '"all" takes several changes at once, separated by ";": lose, drain, cordon, uncordon, add, recover, relabel,\n' +
    'start, stop, remove, edit, move. KEY=VALUE stands for all machines with that metadata;\n' +
    'in add, recover and relabel, +NAME=AMOUNT sets a capacity, such as +memory=4G.\n' +
    'With --fail-on-unplaced, exits with 1 if a unit would find no machine.',
  examples: [
    { line: 'fleetctl what-if drain m1', about: 'Before you switch the machine off' },
    { line: 'fleetctl what-if lose --any 2 --fail-on-unplaced', about: 'In CI: may any two machines fail?' },
    { line: 'fleetctl what-if add units/', about: 'Do these units fit?' },
    { line: 'fleetctl what-if add-machine --metadata disk=ssd', about: 'Would one more machine help?' },
    { line: "fleetctl what-if all 'lose zone=b; relabel m2 disk=ssd'", about: 'Would this label make up for a zone?' },
  ],
  flags: whatIfFlags,
  completions: ['add', 'add-machine', 'all', 'drain', 'edit', 'lose', 'remove'],
  completionsFrom: machineCompletionArgs,
  quadlet: ({ args }) => (args[0] === 'remove' ? 'act' : 'predict'),
  errorPrefix: 'Error reading the cluster: ',
  run: async (context, invocation) => {
    const { flags } = invocation
    const asked = parseWhatIfArgs(invocation)
    if (!asked.ok) return printUsage(context, asked.error.message, `what-if ${asked.error.example}`)
    const [snapshot, found] = await Promise.all([
      readSnapshot(context.fleet, context.signal),
      withUnits(context, asked.value),
    ])
    const question = withMachineIds(found, snapshot)
    const planner = createPlanner(snapshot.state)
    const plan = planWhatIf(question, planner, snapshot)
    if (!plan.ok)
      return printErrorLines(
        context,
        ...whatIfErrorLines(plan.error, (unit) => nearestWords(unit, snapshot.units.keys())),
      )
    const title = renderWhatIfQuestion(
      question,
      (id) => machineLabel(id, snapshot.knownMachines),
      planner.machines().length,
    )
    const style = {
      ...detectTextStyle(context, 'stdout', snapshot.knownMachines, flags),
      isDrain: question.kind === 'drain',
    }
    const asking = { context, planner, snapshot, question, title, flags, style }
    return plan.value.kind === 'changes' ? answerChanges(asking, plan.value) : await answerSets(asking, plan.value)
  },
})

/** Resolves the unit arguments of the simulated change: names of stored units, or files and directories. */
async function withUnits(context: FleetContext, question: UnresolvedWhatIfArgs): Promise<WhatIfQuestion> {
  if (!('units' in question)) return question
  if (question.kind === 'remove') {
    const { units } = await requireNames(context, question.units, { includesTemplates: true })
    return { kind: 'remove', units: units.map(({ name }) => name) }
  }
  const isDirectory = (arg: string): boolean => parseName(arg).kind === 'application'
  const texts = await readUnitTexts(context, question.units.filter(isDirectory))
  const paths = await expandFileGlobs(
    question.units.filter((arg) => !isDirectory(arg)),
    context.files,
  )
  const { files, dropIns } = await readUnitFiles(context.files, parseUnitArguments(paths))
  const units = parseUnitArguments([...paths, ...texts.keys()])
  return { kind: question.kind, units, files: { files: new Map([...files, ...texts]), dropIns } }
}

/** The units that `apply` would make of directories, without the keys that a unit outside an application cannot have. */
async function readUnitTexts(context: FleetContext, directories: readonly string[]) {
  const texts = new Map<string, FileReadResult>()
  for (const path of directories) {
    const read = await readDirectory(context, path)
    if (!read.ok) throw new FleetctlError('fleetctl/refused', 'No answer')
    for (const { name, text } of revisionMembers(read.value.revision, {}).values()) {
      const options = readOptionsOrEmpty(text).filter((option) => fleetSettingKeys[option.name]?.isApplyOnly !== true)
      texts.set(name, { kind: 'text', text: renderOptions(options) })
    }
  }
  return texts
}

function withMachineIds(question: WhatIfQuestion, { knownMachines }: FleetSnapshot): WhatIfQuestion {
  if (!('machines' in question)) return question
  const found = unwrapOrThrow('No answer: ', findMachines(question.machines, knownMachines, findUpMachine))
  return { ...question, machines: found.map(({ id }) => id) }
}

/** With `--by KEY`, returns a function that labels a group of lost machines `KEY=VALUE`; else `undefined`. */
function setNames({ question, snapshot }: WhatIfRun): ((machines: readonly string[]) => string) | undefined {
  if (question.kind !== 'lose-sets' || question.which.kind !== 'metadata') return undefined
  const { key } = question.which
  return ([first = '']) => `${key}=${snapshot.machines.get(first)?.metadata[key] ?? ''}`
}

function answerChanges(asking: WhatIfRun, plan: Extract<WhatIfPlan, { kind: 'changes' }>): number {
  const { context, planner, snapshot, question, title, flags, style } = asking
  const { io } = context
  for (const notice of plan.notices) printLogLine(context, 'WARN', submissionNoticeText(notice))
  const consequences = predictPlacementImpact(planner, plan, snapshot)
  if (flags.output === 'json') {
    const facts = whatIfReportToJson(consequences, snapshot.machines)
    printJson(io, { question: { kind: question.kind, text: title }, consequences: facts })
  } else if (flags.output === 'plain') io.stdout.write(renderWhatIfTsv(consequences))
  else io.stdout.write(`${title}\n\n${renderWhatIfReport(consequences, style)}`)
  return flags.failOnUnplaced && consequences.unplaced.length > 0 ? exitCodes.failed : exitCodes.done
}

async function answerSets(asking: WhatIfRun, { sets }: Extract<WhatIfPlan, { kind: 'sets' }>): Promise<number> {
  const { context, planner, snapshot, flags } = asking
  const { io, clock, signal } = context
  const progress = startProgress(io, clock)
  // Keep the result for every group of lost machines only with `--by`, which yields few groups.
  const keepsOutcomes = setNames(asking) !== undefined
  const each: MachineLossOutcome[] = []
  const unprotected = [...findUnitsWithData(snapshot).values()].filter((data) => data.kind === 'unprotected')
  const moved = new Set<string>()
  function* steps(): Generator<LossSimulationProgress> {
    for (const step of simulateMachineLosses(planner, sets)) {
      if (unprotected.length > 0) for (const { unit } of step.latest?.outcome.moves ?? []) moved.add(unit)
      if (keepsOutcomes && step.latest !== undefined) each.push(step.latest)
      yield step
    }
  }
  const onSlice = (step: LossSimulationProgress): void => progress.show(progressText(step))
  const { last, isComplete } = await runCooperatively(steps(), { clock, signal, onSlice })
  progress.clear()
  if (last === undefined) return exitCodes.done
  const { worst } = last
  const consequences = worst && predictMachineLossImpact(planner, worst, snapshot)
  const answer = { last, isComplete, each, consequences, leftBehind: unprotected.filter(({ unit }) => moved.has(unit)) }
  if (flags.output === 'json') printJson(io, setsJson(asking, answer))
  else io.stdout.write(flags.output === 'plain' ? plainSets(each, worst) : setsText(asking, answer))
  if (!isComplete) {
    io.stderr.write(`Interrupted after ${last.done} of ${last.total} sets: this is the worst so far.\n`)
    return exitCodes.interrupted
  }
  if (!flags.failOnUnplaced || last.failing === 0) return exitCodes.done
  printHint(context, '--fail-on-unplaced: some set leaves a unit without a machine')
  return exitCodes.failed
}

const progressText = ({ done, total, failing, worst }: LossSimulationProgress): string => {
  const unplaced = worst?.outcome.newlyUnplaced.length ?? 0
  const so =
    failing === 0
      ? 'all units keep a machine'
      : `${failing} ${failing === 1 ? 'leaves' : 'leave'} units without a machine, at worst ${unplaced}`
  return `${done} of ${total} sets, so far ${so}`
}

type SetsAnswer = {
  readonly last: LossSimulationProgress
  readonly isComplete: boolean
  readonly each: readonly MachineLossOutcome[]
  readonly consequences: PlacementImpact | undefined
  /** The units that leave their data behind in any of the sets, not only in the worst. */
  readonly leftBehind: PlacementImpact['leftBehind']
}

function setsText(asking: WhatIfRun, { last, isComplete, each, consequences, leftBehind }: SetsAnswer): string {
  const { style } = asking
  const { failing, worst, done, total } = last
  const count = isComplete ? pluralize(total, 'set') : `${done} of ${pluralize(total, 'set')} looked at`
  const verdict =
    failing === 0
      ? 'every unit keeps a machine in each'
      : `${failing} of them ${failing === 1 ? 'leaves' : 'leave'} units without a machine`
  const nameOf = setNames(asking)
  const table = nameOf === undefined || each.length < 2 ? '' : `\n${setsTable(each, nameOf, style)}`
  const head = `${asking.title}\n${total === 1 ? '' : `\n${count}: ${verdict}.\n${table}`}`
  if (worst === undefined || consequences === undefined) return head
  const cells = worst.machines.map((id) => machineLabel(id, style.machines, style))
  const name =
    nameOf === undefined ? cells.join(', ') : `${nameOf(worst.machines)} (${pluralize(cells.length, 'machine')})`
  const title = total === 1 ? '' : `\n${isComplete ? 'The worst' : 'The worst so far'}: ${name}\n`
  const data = leftBehind.length === 0 ? '' : `\n${renderLeftBehind(leftBehind, style)}`
  return `${head}${data}${title}\n${renderWhatIfReport({ ...consequences, leftBehind: [] }, style)}`
}

const countsOf = ({ outcome }: MachineLossOutcome) => ({
  moves: outcome.moves.length,
  unplaced: outcome.newlyUnplaced.length,
})

/** The table with one row for each simulated group of lost machines, the worst outcome first. */
function setsTable(
  each: readonly MachineLossOutcome[],
  nameOf: (ids: readonly string[]) => string,
  style: TextStyle,
): string {
  const rows = each
    .map((set) => ({ ...set, ...countsOf(set) }))
    .sort((one, other) => other.unplaced - one.unplaced || other.moves - one.moves)
    .map(({ machines, moves, unplaced }) => [nameOf(machines), machines.length, moves, unplaced].map(String))
  return renderTruncatedTable(['SET', 'MACHINES', 'MOVES', 'WITHOUT A MACHINE'], rows, style)
}

function plainSets(each: readonly MachineLossOutcome[], worst: MachineLossOutcome | undefined): string {
  const sets = each.length > 0 || worst === undefined ? each : [worst]
  return renderLines(sets.map((set) => ['set', set.machines.join(','), ...Object.values(countsOf(set))].join('\t')))
}

function setsJson(asking: WhatIfRun, { last, isComplete, each, consequences, leftBehind }: SetsAnswer): unknown {
  const { snapshot, question, title } = asking
  const nameOf = setNames(asking)
  const { done, total, failing, worst } = last
  const setJson = (set: MachineLossOutcome) => ({
    name: nameOf?.(set.machines) ?? null,
    machines: set.machines,
    ...countsOf(set),
  })
  return {
    question: { kind: question.kind, text: title },
    sets: { total, done, failing, isComplete },
    each: nameOf === undefined ? null : each.map(setJson),
    leftBehind: leftBehind.map(({ unit, machine, data }) => ({ unit, machine, data })),
    worst: worst === undefined ? null : setJson(worst),
    consequences: consequences === undefined ? null : whatIfReportToJson(consequences, snapshot.machines),
  }
}

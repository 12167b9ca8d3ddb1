/**
 * `fleetctl drain`: previews the moves, asks for confirmation, and moves the units off machines. Not in the original.
 */

import {
  exitCodes,
  type Invocation,
  numberFlag,
  type OutputForm,
  outputFlag,
  paintFor,
  printJson,
  startProgress,
} from '@cluster/cli'
import { orUnsupported } from '@cluster/fleet-api'
import {
  type Consequences,
  type DrainResult,
  drain as drainAndWait,
  type FleetSnapshot,
  findMachines,
  machineLabel,
  pluralize,
  previewDrain,
  readSnapshot,
  runOperation,
  shortMachineId,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fullFlag, machineCompletions, showAllFlag, yesFlag } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { printAbortedWait } from '../print/progress.ts'
import { consequencesJson, plainConsequences, renderConsequences } from '../print/what-if-report.ts'
import { printUnsupported } from '../shared/cordons.ts'

type Options = {
  readonly form: OutputForm
  readonly all: boolean
  readonly full: boolean
  /** Absent: no limit. */
  readonly timeoutMs: number | undefined
}

type Drain = {
  readonly context: FleetContext
  readonly snapshot: FleetSnapshot
  /** Full machine IDs, in argument order. */
  readonly ids: readonly string[]
  /** The labels of the machines, joined for messages. */
  readonly named: string
  readonly expected: Consequences
  readonly options: Options
}

const drainFlags = {
  all: showAllFlag,
  full: fullFlag,
  output: outputFlag,
  timeout: numberFlag({ placeholder: 'SECONDS', default: 300, help: 'Wait at most this long (0 = no limit)' }),
  yes: yesFlag,
}

export const command = fleetCommand({
  usage: '[--yes] [--timeout SECONDS] MACHINE...',
  description:
    'First shows what would move and what fits nowhere else, and asks. Then cordons the machines and moves\n' +
    'their units. What fits nowhere else stays until it fits. Global units stay. "uncordon" ends a drain.\n' +
    'Exits with 0 when no unit is left. Ctrl-C stops the waiting, not the drain.',
  examples: [
    { line: 'fleetctl drain m1', about: 'Before you switch the machine off' },
    { line: 'fleetctl drain --yes m1 && ssh m1 poweroff', about: 'In a script' },
  ],
  flags: drainFlags,
  completionsFrom: machineCompletions,
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof drainFlags>): Promise<number> {
  const { io, fleet, signal } = context
  if (args.length === 0) {
    io.stderr.write('Name one machine or more\nExample: fleetctl drain 1a000000\n')
    return exitCodes.usage
  }
  const seconds = flags.timeout
  if (!(seconds >= 0)) {
    io.stderr.write('--timeout is a number of seconds, 0 for no limit\n')
    return exitCodes.usage
  }
  const options: Options = {
    form: flags.output,
    all: flags.all,
    full: flags.full,
    timeoutMs: seconds === 0 ? undefined : seconds * 1000,
  }
  let drain: Drain
  try {
    const [snapshot, cordons] = await Promise.all([
      readSnapshot(fleet, signal),
      orUnsupported(fleet.listCordons(signal)),
    ])
    if (cordons === 'unsupported') return printUnsupported(context, 'drain')
    const found = findMachines(args, snapshot.machines)
    if (!found.ok) {
      io.stderr.write(`Nothing done: ${found.error}\n`)
      return exitCodes.failed
    }
    const ids = found.value.map(({ id }) => id)
    const named = ids.map((id) => machineLabel(id, snapshot.machines, { full: options.full })).join(', ')
    drain = { context, snapshot, ids, named, expected: previewDrain(snapshot, ids), options }
  } catch (error) {
    return printFailure(context, 'Error reading the cluster: ', error)
  }
  if (options.form === 'table') io.stdout.write(`Draining ${drain.named}\n\n${renderPreview(drain)}\n`)
  if (!flags.yes && !(await confirm(drain))) return exitCodes.failed
  return await carryOut(drain)
}

const renderPreview = ({ context: { io, settings }, snapshot, expected, options }: Drain): string =>
  renderConsequences(expected, {
    machines: snapshot.machines,
    paint: paintFor(io.stdout, io.env, { noColor: settings.noColor }),
    all: options.all,
    full: options.full,
    width: io.stdout.isTerminal ? (io.stdout.columns ?? 80) : undefined,
    isDrain: true,
  })

async function confirm({ context: { io, ask }, named, expected }: Drain): Promise<boolean> {
  if (!io.stderr.isTerminal) {
    io.stderr.write('Nothing done: there is no terminal to confirm on\nAdd --yes to go ahead\n')
    return false
  }
  const stays = expected.unplaced.length
  const rest = stays === 0 ? '' : `, ${pluralize(stays, 'unit')} cannot`
  const moves = `${pluralize(expected.moves.length, 'unit')} ${expected.moves.length === 1 ? 'moves' : 'move'}`
  let answer: string
  try {
    answer = await ask(`Drain ${named}? ${moves}${rest} [y/N] `)
  } catch (error) {
    io.stderr.write('\nNothing done\n')
    throw error
  }
  if (/^y(es)?$/i.test(answer.trim())) return true
  io.stderr.write('Nothing done\n')
  return false
}

async function carryOut(drain: Drain): Promise<number> {
  const { context, snapshot, ids, named, options } = drain
  const cordoned: string[] = []
  const progress = startProgress(context.io, context.clock)
  try {
    const result = await runOperation(
      drainAndWait(context, ids, { snapshot, timeoutMs: options.timeoutMs }),
      (event) => {
        if (event.kind === 'cordoned') cordoned.push(event.machineId)
        else progress.show(`${pluralize(event.leaving.length, 'unit')} to leave, ${event.stopping.length} to stop`)
      },
    ).finally(progress.clear)
    return report(drain, result)
  } catch (error) {
    const intent = `${named} gets no more units, and those that it has move; "${uncordonOf(ids)}" ends that`
    if (cordoned.length === ids.length) return printAbortedWait(context, intent, error)
    const done = cordoned.length === 0 ? 'nothing was done' : `only ${cordoned.join(', ')} is being drained`
    return printFailure(context, `Error, ${done}: `, error)
  }
}

/** Prints the result. Exit code 0 means that the machines are empty, so a script may switch them off. */
function report(drain: Drain, state: DrainResult): number {
  const { context, ids, named, options } = drain
  const { io } = context
  const { moved, isOver } = state
  if (options.form === 'json') printJson(io, drainJson(drain, state))
  else if (options.form === 'plain')
    io.stdout.write(plainConsequences({ ...drain.expected, moves: moved, unplaced: [] }))
  else io.stdout.write(`${moved.length === 0 ? 'No unit' : pluralize(moved.length, 'unit')} moved off ${named}.\n`)
  if (!isOver) {
    const still = [...state.leaving, ...state.stopping]
    io.stderr.write(
      `Still on ${named} after ${(options.timeoutMs ?? 0) / 1000} s: ${shown(still, options)}\n` +
        'The drain continues; run "fleetctl drain" again to wait for it\n',
    )
  }
  if (state.staying.length > 0) {
    io.stderr.write(
      `${state.staying.length === 1 ? 'One unit fits' : `${state.staying.length} units fit`} nowhere else and ` +
        `${state.staying.length === 1 ? 'stays' : 'stay'}: ${shown(state.staying, options)}\n` +
        `"fleetctl why UNIT" shows the reason; "${uncordonOf(ids)}" ends the drain\n`,
    )
  }
  return isOver && state.staying.length === 0 ? exitCodes.done : exitCodes.failed
}

/** The command that ends the drain. */
const uncordonOf = (ids: readonly string[]): string =>
  `fleetctl uncordon ${ids.map((id) => shortMachineId(id)).join(' ')}`

const namedMax = 10
const shown = (units: readonly string[], { all }: Options): string => {
  const some = all ? units : units.slice(0, namedMax)
  return `${some.join(', ')}${units.length > some.length ? ` and ${units.length - some.length} more` : ''}`
}

/** The JSON keys are a stable interface. */
const drainJson = (
  { snapshot, ids, expected }: Drain,
  { isOver, moved, leaving, staying, stopping }: DrainResult,
): unknown => ({
  machines: ids,
  isOver,
  isEmpty: isOver && staying.length === 0,
  moved,
  leaving,
  stopping,
  staying,
  expected: consequencesJson(expected, snapshot.machines),
})

/** `fleetctl drain`: previews the moves, asks for confirmation, and moves units off machines. Not in the original. */

import {
  booleanFlag,
  confirm,
  confirmationFlags,
  exitCodes,
  type FlagValues,
  outputFlag,
  type Preview,
  printJson,
} from '@cluster/cli'
import {
  type ClusterMirror,
  type DrainResult,
  drain as drainAndWait,
  type Prediction,
  predict,
  readMirror,
  runOperation,
} from '@cluster/fleet-ops'
import {
  findMachines,
  findUnitsWithData,
  findUpMachine,
  joinTruncated,
  leaveDataCommand,
  machineArgument,
  machineLabel,
  pluralize,
  renderFailureReasons,
  shellQuoted,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { fullIdsFlag, machineCompletionArgs, showAllFlag, timeoutFlag, timeoutMsOf } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import {
  printErrorLines,
  printFailure,
  printStderr,
  printUsage,
  requireSupportedRoute,
  unwrapOrThrow,
} from '../print/messages.ts'
import { printAbortedWait } from '../print/progress.ts'
import { failuresJson, renderLeftData, startStepProgress } from '../print/step-progress.ts'
import { detectTextStyle } from '../print/text-style.ts'
import { renderWhatIfReport, renderWhatIfTsv, whatIfReportToJson } from '../print/what-if-report.ts'

type Drain = {
  readonly context: FleetContext
  readonly flags: FlagValues<typeof drainFlags>
  readonly snapshot: ClusterMirror
  /** Full machine IDs, in argument order. */
  readonly ids: readonly string[]
  /** The labels of the machines, joined for messages. */
  readonly named: string
  readonly expected: Prediction
}

const drainFlags = {
  all: showAllFlag,
  force: booleanFlag({ help: 'Do not wait for instances that are unavailable already; still one at a time' }),
  full: fullIdsFlag,
  output: outputFlag,
  timeout: timeoutFlag(300),
  ...confirmationFlags,
}

export const command = defineFleetCommand({
  usage: '[--yes] [--force] [--timeout DURATION] MACHINE...',
  description:
    'First shows what would move and what fits nowhere else, and asks. Then cordons the machines and moves\n' +
    'their units, within the budget (MaxUnavailable=) of each group. What fits nowhere else stays until it fits.\n' +
    'Sticky units and global units stay. "uncordon" ends a drain.\n' +
    'Exits with 0 when no unit is left and each is ready at its new place. The drain continues after Ctrl-C.',
  examples: [
    { line: 'fleetctl drain m1', about: 'Before you switch the machine off' },
    { line: 'fleetctl drain --yes m1 && ssh m1 poweroff', about: 'In a script' },
  ],
  flags: drainFlags,
  completionsFrom: machineCompletionArgs,
  errorPrefix: 'Error reading the cluster: ',
  run: async (context, { args, flags }) => {
    const { fleet, signal } = context
    if (args.length === 0) return printUsage(context, 'Name one machine or more', 'drain 1a000000')
    const [snapshot] = await Promise.all([
      readMirror(context),
      requireSupportedRoute('drain', fleet.listCordons(signal)),
    ])
    const found = unwrapOrThrow('Nothing done: ', findMachines(args, snapshot.knownMachines, findUpMachine))
    const ids = found.map(({ id }) => id)
    const named = ids.map((id) => machineLabel(id, snapshot.knownMachines, flags)).join(', ')
    const expected = predict(snapshot, { drained: ids, isForced: flags.force })
    const drain = { context, flags, snapshot, ids, named, expected }
    return (await confirm(context, flags, previewOf(drain))) ?? (await carryOut(drain))
  },
})

function previewOf({ context, flags, snapshot, ids, named, expected }: Drain): Preview {
  const style = detectTextStyle(context, 'stdout', snapshot.knownMachines, flags)
  const stays = expected.unplaced.length + expected.held.length
  const rest = stays === 0 ? '' : `, ${pluralize(stays, 'unit')} cannot`
  const moves = `${pluralize(expected.moves.length, 'unit')} ${expected.moves.length === 1 ? 'moves' : 'move'}`
  return {
    plan: `Draining ${named}\n\n${renderWhatIfReport(expected, style)}\n`,
    question: `Drain ${named}? ${moves}${rest}`,
    json: { machines: ids, expected: whatIfReportToJson(expected, snapshot.machines) },
  }
}

async function carryOut(drain: Drain): Promise<number> {
  const { context, snapshot, ids, named, flags } = drain
  const cordoned: string[] = []
  const progress = startStepProgress(context, snapshot.knownMachines)
  const options = { snapshot, timeoutMs: timeoutMsOf(flags), isForced: flags.force }
  try {
    const result = await runOperation(drainAndWait(context, ids, options), (event) => {
      if (event.kind === 'cordoned') return void cordoned.push(event.machineId)
      const { leaving, stopping, starting, waitsFor } = event
      const text = `${pluralize(leaving.length, 'unit')} to leave, ${stopping.length} to stop, ${starting.length} to start`
      progress.show(text, waitsFor)
    }).finally(progress.clear)
    return report(drain, result)
  } catch (error) {
    const intent = `${named} gets no more units, and those that it has move; "${uncordonOf(ids, snapshot)}" ends that`
    if (cordoned.length === ids.length) return printAbortedWait(context, intent, error)
    const done = cordoned.length === 0 ? 'nothing was done' : `only ${cordoned.join(', ')} is being drained`
    return printFailure(context, `Error, ${done}: `, error)
  }
}

/** Prints the result. Exit code 0 means that the machines are empty and their units run elsewhere, so a script may switch them off. */
function report({ context, flags, snapshot, ids, named, expected }: Drain, result: DrainResult): number {
  const { io } = context
  const { isOver, isBlocked, moved, leaving, stopping, staying, sticky, starting, failed, waitsFor } = result
  const withData = findUnitsWithData(snapshot)
  const isEmpty = leaving.length + stopping.length + staying.length === 0
  const list = (units: readonly string[]): string => joinTruncated(units, flags.all ? Infinity : 10)
  if (flags.output === 'json') {
    // Scripts rely on the keys of this JSON output.
    const predicted = whatIfReportToJson(expected, snapshot.machines)
    const units = { moved, leaving, stopping, staying, sticky, starting, failed: failuresJson(failed), waitsFor }
    printJson(io, { machines: ids, isDone: result.isDone, isOver, isEmpty, ...units, expected: predicted })
  } else if (flags.output === 'plain')
    io.stdout.write(renderWhatIfTsv({ ...expected, moves: moved, held: [], unplaced: [] }))
  else io.stdout.write(`${moved.length === 0 ? 'No unit' : pluralize(moved.length, 'unit')} moved off ${named}.\n`)
  const leftData = moved.map(({ unit }) => withData.get(unit)).filter((data) => data?.kind === 'unprotected')
  printStderr(context, ...renderLeftData(leftData, snapshot.knownMachines))
  if (result.isCalledOff) return printErrorLines(context, `Another client has called off the drain of ${named}`)
  if (isBlocked) printStderr(context, `Still on ${named}, until the units that have moved are ready: ${list(leaving)}`)
  else if (!isOver) {
    const left = [...leaving, ...stopping]
    const late = starting.filter((unit) => !stopping.includes(unit))
    if (left.length > 0) printStderr(context, `Still on ${named} after ${flags.timeout} s: ${list(left)}`)
    if (late.length > 0) {
      printStderr(context, `Moved, but not running after ${flags.timeout} s: ${list(late)}`)
      printStderr(context, `"fleetctl status ${late[0]}" shows what it waits for`)
    }
    printStderr(context, 'The drain continues; run "fleetctl drain" again to wait for it')
    const force = `fleetctl drain --force ${argumentsOf(ids, snapshot)}`
    if (waitsFor.length > 0 && !flags.force)
      printStderr(context, `To continue although other instances are unavailable: ${force}`)
  }
  if (sticky.length > 0) {
    const owners = new Set(
      sticky.map((unit) => withData.get(unit)).flatMap((data) => (data?.kind === 'sticky' ? data.owner : [])),
    )
    printStderr(
      context,
      `Sticky, and so still on ${named} with their data: ${list(sticky)}`,
      'They are down while their machine is, and start again when it is back. To move one without its data:',
      ...[...owners].slice(0, flags.all ? undefined : 10).map((unit) => `  ${leaveDataCommand(unit)}`),
    )
  }
  const unfit = staying.filter((unit) => !sticky.includes(unit))
  if (unfit.length > 0) {
    const [fit, stay] = unfit.length === 1 ? ['One unit fits', 'stays'] : [`${unfit.length} units fit`, 'stay']
    printStderr(context, `${fit} nowhere else and ${stay}: ${list(unfit)}`)
    printStderr(context, `"fleetctl why UNIT" shows the reason; "${uncordonOf(ids, snapshot)}" ends the drain`)
  }
  if (failed.length > 0) {
    const cell = (id: string): string => machineLabel(id, snapshot.knownMachines, flags)
    for (const state of failed)
      printStderr(context, ...renderFailureReasons(`${state.name} does not run`, [state], { cell }))
    const restart = `fleetctl start ${failed.map(({ name }) => shellQuoted(name)).join(' ')}`
    printStderr(context, `Repair the cause, then run "${restart}" and this drain again`)
  }
  return result.isDone ? exitCodes.done : exitCodes.failed
}

const argumentsOf = (ids: readonly string[], { knownMachines }: ClusterMirror): string =>
  ids.map((id) => machineArgument(id, knownMachines)).join(' ')

/** The command that ends the drain. */
const uncordonOf = (ids: readonly string[], snapshot: ClusterMirror): string =>
  `fleetctl uncordon ${argumentsOf(ids, snapshot)}`

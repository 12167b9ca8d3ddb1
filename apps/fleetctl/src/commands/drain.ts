/** `fleetctl drain`: previews the moves, asks for confirmation, and moves units off machines. Not in the original. */

import { exitCodes, type FlagValues, numberFlag, outputFlag, printJson, startProgress } from '@cluster/cli'
import {
  type DrainResult,
  drain as drainAndWait,
  type FleetSnapshot,
  findMachines,
  findUpMachine,
  joinTruncated,
  machineArgument,
  machineLabel,
  type PlacementImpact,
  pluralize,
  previewDrain,
  readSnapshot,
  renderFailureReasons,
  runOperation,
  shellQuoted,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fullIdsFlag, machineCompletionArgs, showAllFlag, yesFlag } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printFailure, printStderr, printUsage, requireSupportedRoute, unwrapOrThrow } from '../print/messages.ts'
import { printAbortedWait } from '../print/progress.ts'
import { detectTextStyle } from '../print/text-style.ts'
import { renderWhatIfReport, renderWhatIfTsv, whatIfReportToJson } from '../print/what-if-report.ts'

type Drain = {
  readonly context: FleetContext
  readonly flags: FlagValues<typeof drainFlags>
  readonly snapshot: FleetSnapshot
  /** Full machine IDs, in argument order. */
  readonly ids: readonly string[]
  /** The labels of the machines, joined for messages. */
  readonly named: string
  readonly expected: PlacementImpact
}

const drainFlags = {
  all: showAllFlag,
  full: fullIdsFlag,
  output: outputFlag,
  timeout: numberFlag({ placeholder: 'SECONDS', default: 300, help: 'Wait at most this long (0 = no limit)' }),
  yes: yesFlag,
}

export const command = defineFleetCommand({
  usage: '[--yes] [--timeout SECONDS] MACHINE...',
  description:
    'First shows what would move and what fits nowhere else, and asks. Then cordons the machines and moves\n' +
    'their units. What fits nowhere else stays until it fits. Global units stay. "uncordon" ends a drain.\n' +
    'Exits with 0 when no unit is left and each runs at its new place. Ctrl-C stops the waiting, not the drain.',
  examples: [
    { line: 'fleetctl drain m1', about: 'Before you switch the machine off' },
    { line: 'fleetctl drain --yes m1 && ssh m1 poweroff', about: 'In a script' },
  ],
  flags: drainFlags,
  completionsFrom: machineCompletionArgs,
  errorPrefix: 'Error reading the cluster: ',
  run: async (context, { args, flags }) => {
    const { io, fleet, signal } = context
    if (args.length === 0) return printUsage(context, 'Name one machine or more', 'drain 1a000000')
    if (flags.timeout < 0) return printUsage(context, '--timeout is a number of seconds, 0 for no limit')
    const [snapshot] = await Promise.all([
      readSnapshot(fleet, signal),
      requireSupportedRoute('drain', fleet.listCordons(signal)),
    ])
    const ids = unwrapOrThrow('Nothing done: ', findMachines(args, snapshot.knownMachines, findUpMachine)).map(
      ({ id }) => id,
    )
    const named = ids.map((id) => machineLabel(id, snapshot.knownMachines, flags)).join(', ')
    const drain = { context, flags, snapshot, ids, named, expected: previewDrain(snapshot, ids) }
    if (flags.output === 'table') {
      const style = { ...detectTextStyle(context, 'stdout', snapshot.knownMachines, flags), isDrain: true }
      io.stdout.write(`Draining ${named}\n\n${renderWhatIfReport(drain.expected, style)}\n`)
    }
    return flags.yes || (await confirm(drain)) ? await carryOut(drain) : exitCodes.failed
  },
})

async function confirm({ context: { io, ask }, named, expected }: Drain): Promise<boolean> {
  if (!io.stderr.isTerminal) {
    io.stderr.write('Nothing done: there is no terminal to confirm on\nAdd --yes to go ahead\n')
    return false
  }
  const stays = expected.unplaced.length
  const rest = stays === 0 ? '' : `, ${pluralize(stays, 'unit')} cannot`
  const moves = `${pluralize(expected.moves.length, 'unit')} ${expected.moves.length === 1 ? 'moves' : 'move'}`
  const answer = await ask(`Drain ${named}? ${moves}${rest} [y/N] `).catch((error: unknown) => {
    io.stderr.write('\nNothing done\n')
    throw error
  })
  if (/^y(es)?$/i.test(answer.trim())) return true
  io.stderr.write('Nothing done\n')
  return false
}

async function carryOut(drain: Drain): Promise<number> {
  const { context, snapshot, ids, named, flags } = drain
  const cordoned: string[] = []
  const progress = startProgress(context.io, context.clock)
  const timeoutMs = flags.timeout === 0 ? undefined : flags.timeout * 1000
  try {
    const result = await runOperation(drainAndWait(context, ids, { snapshot, timeoutMs }), (event) => {
      if (event.kind === 'cordoned') cordoned.push(event.machineId)
      else
        progress.show(
          `${pluralize(event.leaving.length, 'unit')} to leave, ${event.stopping.length} to stop, ${event.starting.length} to start`,
        )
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
  const { isOver, moved, leaving, stopping, staying, starting, failed } = result
  const isEmpty = leaving.length + stopping.length + staying.length === 0
  const list = (units: readonly string[]): string => joinTruncated(units, flags.all ? Infinity : 10)
  if (flags.output === 'json') {
    // Scripts rely on the keys of this JSON output.
    const predicted = whatIfReportToJson(expected, snapshot.machines)
    const failures = failed.map(({ name, machineId, report }) => ({
      unit: name,
      machine: machineId,
      reason: report?.reason ?? null,
    }))
    const units = { moved, leaving, stopping, staying, starting, failed: failures }
    printJson(io, { machines: ids, isOver, isEmpty, ...units, expected: predicted })
  } else if (flags.output === 'plain') io.stdout.write(renderWhatIfTsv({ ...expected, moves: moved, unplaced: [] }))
  else io.stdout.write(`${moved.length === 0 ? 'No unit' : pluralize(moved.length, 'unit')} moved off ${named}.\n`)
  if (!isOver) {
    const left = [...leaving, ...stopping]
    const late = starting.filter((unit) => !stopping.includes(unit))
    if (left.length > 0) printStderr(context, `Still on ${named} after ${flags.timeout} s: ${list(left)}`)
    if (late.length > 0) {
      printStderr(context, `Moved, but not running after ${flags.timeout} s: ${list(late)}`)
      printStderr(context, `"fleetctl status ${late[0]}" shows what it waits for`)
    }
    printStderr(context, 'The drain continues; run "fleetctl drain" again to wait for it')
  }
  if (staying.length > 0) {
    const [fit, stay] = staying.length === 1 ? ['One unit fits', 'stays'] : [`${staying.length} units fit`, 'stay']
    printStderr(context, `${fit} nowhere else and ${stay}: ${list(staying)}`)
    printStderr(context, `"fleetctl why UNIT" shows the reason; "${uncordonOf(ids, snapshot)}" ends the drain`)
  }
  if (failed.length > 0) {
    const cell = (id: string): string => machineLabel(id, snapshot.knownMachines, flags)
    printStderr(
      context,
      ...failed.flatMap((state) => renderFailureReasons(`${state.name} does not run`, [state], { cell })),
    )
    const restart = `fleetctl start ${failed.map(({ name }) => shellQuoted(name)).join(' ')}`
    printStderr(context, `Repair the cause, then run "${restart}" and this drain again`)
  }
  return isOver && isEmpty && failed.length === 0 ? exitCodes.done : exitCodes.failed
}

/** The command that ends the drain. */
const uncordonOf = (ids: readonly string[], { knownMachines }: FleetSnapshot): string =>
  `fleetctl uncordon ${ids.map((id) => machineArgument(id, knownMachines)).join(' ')}`

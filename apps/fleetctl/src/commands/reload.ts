/** `fleetctl reload`: runs the `ExecReload=` of units. Not in the original. */

import { exitCodes, type Invocation, outputFlag } from '@cluster/cli'
import { reloadUnits, resolveNames, selectUnitsToReload } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { blockFlags, timeoutMsOf } from '../flags.ts'
import { defineUnitsCommand } from '../fleet-command.ts'
import { printStderr } from '../print/messages.ts'
import { createMachineLabelCache, runWithProgress } from '../print/progress.ts'
import { createUnitResultCollector, printUnitsNotFound } from '../print/results.ts'

const reloadFlags = { ...blockFlags, output: outputFlag }

export const command = defineUnitsCommand({
  usage: '[--timeout DURATION] NAME...',
  description:
    'Runs the ExecReload= of one unit after another, and of a global unit on one machine after another.\n' +
    'The processes keep running. The first reload that fails ends the command.',
  examples: [{ line: 'fleetctl reload edge', about: 'Reload the configuration of a proxy' }],
  flags: reloadFlags,
  errorPrefix: 'Error reloading units: ',
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof reloadFlags>): Promise<number> {
  using results = createUnitResultCollector(context.io, flags.output)
  const labels = createMachineLabelCache(context)
  const named = await resolveNames(context, args)
  const exitCode = await printUnitsNotFound(context, results, named)
  const units = selectUnitsToReload(named)
  const options = { timeoutMs: timeoutMsOf(flags), onlyIfRunning: named.implied }
  const isDone = await runWithProgress(context, reloadUnits(context, units, options), async (event) => {
    if (event.kind === 'waiting') return
    const { unit, machineId } = event
    const on = await labels.on(machineId === undefined ? [] : [machineId])
    if (event.kind === 'reloaded') {
      results.note(unit, { action: 'reloaded', machine: machineId ?? null })
      return results.line(`Unit ${unit} reloaded${on}`)
    }
    const { reason, remaining, remainingMachines } = event
    results.note(unit, { action: 'failed', machine: machineId ?? null, reason: reason.text })
    printStderr(context, `Unable to reload ${unit}${on}: ${reason.text}`)
    for (const line of reason.log ?? []) printStderr(context, `  it said: ${line}`)
    if (reason.hint !== undefined) printStderr(context, `  ${reason.hint}`)
    if (remainingMachines.length > 0)
      printStderr(context, `${unit} was not reloaded${await labels.on(remainingMachines)}.`)
    if (remaining.length > 0) printStderr(context, `Not reloaded: ${remaining.join(' ')}.`)
  })
  return isDone ? exitCode : exitCodes.failed
}

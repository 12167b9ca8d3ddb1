/** `fleetctl load` and `fleetctl start`. Source: docs/rules/fleet.md §10.3. */
import { exitCodes, type Invocation } from '@cluster/cli'
import { activateUnits, targetStateOf } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import type { activationFlags } from '../flags.ts'
import { createMachineLabels, printAbortedWait, printEvents, timeoutOf } from '../print/progress.ts'
import { collectResults } from '../print/results.ts'
import { createStartPrinter } from '../print/start-events.ts'
import { submitAndPrint } from '../print/submit-events.ts'

export async function runActivation(
  context: FleetContext,
  { args, flags }: Invocation<typeof activationFlags>,
  verb: 'load' | 'start',
): Promise<number> {
  const { io } = context
  if (args.length === 0) {
    io.stderr.write('No units given\n')
    return exitCodes.done
  }
  const results = collectResults(io, flags.output)
  try {
    const units = await submitAndPrint(context, results, { verb, args, replace: flags.replace })
    if (typeof units === 'number') return units
    const timeoutMs = timeoutOf(flags.blockAttempts)
    const options = { verb, timeoutMs, noBlock: flags.noBlock, waitForOriginals: flags.wait }
    const print = createStartPrinter(context, { verb, results, labels: createMachineLabels(context), timeoutMs })
    const intent = `${units.map(({ name }) => name).join(' ')} is to be ${targetStateOf[verb]}; fleet keeps trying`
    return await printEvents(context, activateUnits(context, units, options), print).then(
      (isDone) => (isDone ? exitCodes.done : exitCodes.failed),
      (error: unknown) => printAbortedWait(context, intent, error),
    )
  } finally {
    results.end()
  }
}

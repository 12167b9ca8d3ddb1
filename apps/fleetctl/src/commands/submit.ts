/** `fleetctl submit`: stores units without scheduling them. */
import { exitCodes, type Invocation, outputFlag } from '@cluster/cli'
import type { FleetContext } from '../context.ts'
import { replaceFlag, signFlag } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { collectResults } from '../print/results.ts'
import { submitAndPrint } from '../print/submit-events.ts'

const submitFlags = {
  replace: replaceFlag,
  sign: signFlag,
  output: outputFlag,
}

export const command = fleetCommand({
  usage: '[--replace] UNIT...',
  description: 'A unit that the cluster already has stays as it is, unless you add --replace.',
  examples: [
    { line: 'fleetctl submit web@.service', about: 'A template' },
    { line: 'fleetctl submit units/*', about: 'A folder' },
  ],
  flags: submitFlags,
  quadlet: 'submit',
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof submitFlags>): Promise<number> {
  const { io } = context
  if (args.length === 0) {
    io.stderr.write('No units given\n')
    return exitCodes.done
  }
  const results = collectResults(io, flags.output)
  const submitted = await submitAndPrint(context, results, { verb: 'submit', args, replace: flags.replace })
  results.end()
  if (typeof submitted === 'number') return submitted
  return submitted.some(({ isRefused }) => isRefused) ? exitCodes.failed : exitCodes.done
}

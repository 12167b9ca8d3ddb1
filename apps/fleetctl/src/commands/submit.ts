/** `fleetctl submit`: units into the cluster, without starting them. */
import { exitCodes, outputForm } from '@cluster/cli'
import type { RunCommand } from '../context.ts'
import { collectResults } from '../print/results.ts'
import { submitAndPrint } from '../print/submit-events.ts'

export const run: RunCommand = async (context, { args, flags }) => {
  const { io } = context
  if (args.length === 0) {
    io.stderr.write('No units given\n')
    return exitCodes.done
  }
  const results = collectResults(io, outputForm(flags.text('output')))
  const submitted = await submitAndPrint(context, results, { verb: 'submit', args, replace: flags.boolean('replace') })
  results.end()
  if (typeof submitted === 'number') return submitted
  return submitted.some(({ isRefused }) => isRefused) ? exitCodes.failed : exitCodes.done
}

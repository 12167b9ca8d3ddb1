/** `fleetctl submit`: stores units without scheduling them. */

import { exitCodes, outputFlag } from '@cluster/cli'
import { replaceFlag, signFlag } from '../flags.ts'
import { defineUnitsCommand } from '../fleet-command.ts'
import { createUnitResultCollector } from '../print/results.ts'
import { submitAndPrint } from '../print/submit-events.ts'

export const command = defineUnitsCommand({
  usage: '[--replace] UNIT...',
  description: 'A unit that the cluster already has stays as it is, unless you add --replace.',
  examples: [
    { line: 'fleetctl submit web@.service', about: 'A template' },
    { line: 'fleetctl submit units/*', about: 'The files of a directory' },
  ],
  flags: { replace: replaceFlag, sign: signFlag, output: outputFlag },
  completionsFrom: undefined,
  quadlet: 'submit',
  run: async (context, { args, flags }) => {
    using results = createUnitResultCollector(context.io, flags.output)
    const submitted = await submitAndPrint(context, results, { verb: 'submit', args, replace: flags.replace })
    if (typeof submitted === 'number') return submitted
    return submitted.some(({ isRefused }) => isRefused) ? exitCodes.failed : exitCodes.done
  },
})

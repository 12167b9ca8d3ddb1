/** `fleetctl version`. As the original it makes a client first, so that a bad endpoint shows. */
import { outputFlag, printJson } from '@cluster/cli'
import { fleetCommand } from '../fleet-command.ts'
import { version } from '../version.ts'

export const command = fleetCommand({
  description: 'Prints the version of fleetctl, not that of the cluster.',
  flags: { output: outputFlag },
  argsMax: 0,
  run: async ({ io }, { flags }) => {
    if (flags.output === 'json') printJson(io, { version })
    else io.stdout.write(`fleetctl version ${version}\n`)
    return 0
  },
})

/** `fleetctl version`. Like the original, it creates a client first, so an invalid endpoint is an error. */

import { printJson } from '@cluster/cli'
import { outputFlags } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { version } from '../version.ts'

export const command = defineFleetCommand({
  description: 'Prints the version of fleetctl, not that of the cluster.',
  flags: outputFlags,
  argsMax: 0,
  run: async ({ io }, { flags }) => {
    if (flags.output === 'json') printJson(io, { version })
    else io.stdout.write(`fleetctl version ${version}\n`)
    return 0
  },
})

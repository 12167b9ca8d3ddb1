/** `fleetctl load`: schedules units without starting them. */

import { activationFlags, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { runActivation } from '../shared/activation.ts'

export const command = fleetCommand({
  usage: '[--replace] [--no-block | --block-attempts N] UNIT...',
  description:
    'Sends units that the cluster does not have, and waits until a machine has loaded each of them.\n' +
    'A running unit keeps running.',
  examples: [{ line: 'fleetctl load units/*.service', about: 'A folder' }],
  flags: activationFlags,
  completionsFrom: unitCompletions,
  quadlet: 'start',
  run: (context, invocation) => runActivation(context, invocation, 'load'),
})

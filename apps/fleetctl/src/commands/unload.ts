/** `fleetctl unload`: unschedules units and keeps them stored. */

import { deactivationFlags, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { runDeactivation } from '../shared/deactivation.ts'

export const command = fleetCommand({
  usage: '[--no-block | --block-attempts N] UNIT|PATTERN...',
  description: 'Stops units that run.',
  examples: [
    { line: 'fleetctl unload hello.service', about: 'One unit' },
    { line: "fleetctl unload 'web-*'", about: 'All units with a matching name' },
  ],
  flags: deactivationFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  run: (context, invocation) => runDeactivation(context, invocation, 'unload'),
})

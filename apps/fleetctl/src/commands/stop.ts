/** `fleetctl stop`: stops units and keeps them loaded on their machines. */

import { deactivationFlags, unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { runDeactivation } from '../shared/deactivation.ts'

export const command = fleetCommand({
  usage: '[--no-block | --block-attempts N] UNIT|PATTERN...',
  description: 'The units can be started again at once. "unload" also takes them off their machines.',
  examples: [
    { line: 'fleetctl stop hello.service', about: 'One unit' },
    { line: "fleetctl stop 'web-*'", about: 'All units with a matching name' },
  ],
  flags: deactivationFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  run: (context, invocation) => runDeactivation(context, invocation, 'stop'),
})

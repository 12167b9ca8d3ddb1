/** `fleetctl uncordon`: lets the engine assign units to machines again. Not in the original. */
import { outputFlag } from '@cluster/cli'
import { machineCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { changeCordons } from '../shared/cordons.ts'

export const command = fleetCommand({
  usage: 'MACHINE...',
  description:
    'A machine is known by its ID, the beginning of its ID, its address or its host name.\n' +
    'Also works for a machine that is away. Units that have moved do not come back.',
  examples: [{ line: 'fleetctl uncordon m1', about: 'The machine is back in use' }],
  flags: { output: outputFlag },
  completionsFrom: machineCompletions,
  run: (context, invocation) =>
    changeCordons(context, invocation, {
      verb: 'uncordon',
      done: 'uncordoned',
      cordon: null,
      change: (id) => context.fleet.uncordon(id, context.signal),
    }),
})

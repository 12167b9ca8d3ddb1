/** `fleetctl cordon`: stops the engine from assigning new units to machines. Not in the original. */
import { outputFlag } from '@cluster/cli'
import { machineCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { changeCordons } from '../shared/cordons.ts'

export const command = fleetCommand({
  usage: 'MACHINE...',
  description:
    'A machine is known by its ID, the beginning of its ID, its address or its host name.\n' +
    'A cordon ends with "uncordon". Global units ignore it.',
  examples: [{ line: 'fleetctl cordon m1', about: 'Nothing new on this machine' }],
  flags: { output: outputFlag },
  completionsFrom: machineCompletions,
  run: (context, invocation) =>
    changeCordons(context, invocation, {
      verb: 'cordon',
      done: 'cordoned',
      cordon: 'cordoned',
      change: (id) => context.fleet.cordon({ machineId: id, drain: false }, context.signal),
    }),
})

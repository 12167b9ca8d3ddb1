/** `fleetctl verify`: prints the original's notice that the command is deprecated. */
import { defineFleetCommand } from '../fleet-command.ts'

export const command = defineFleetCommand({
  usage: 'UNIT',
  description: 'Units are no longer signed.',
  run: async ({ io }) => {
    io.stderr.write(
      'Command "verify" is deprecated, DEPRECATED - No longer works\n' +
        'WARNING: The signed/verified units feature is DEPRECATED and cannot be used.\n',
    )
    return 2
  },
})

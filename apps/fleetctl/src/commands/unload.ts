/** `fleetctl unload`: unschedules units and keeps them stored. */

import { defineStopOrUnloadCommand } from '../shared/deactivation.ts'

export const command = defineStopOrUnloadCommand('unload', {
  description: 'Stops units that run.',
  examples: [
    { line: 'fleetctl unload hello.service', about: 'One unit' },
    { line: "fleetctl unload 'web-*'", about: 'All units with a matching name' },
  ],
})

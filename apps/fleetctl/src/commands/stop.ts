/** `fleetctl stop`: stops units and keeps them loaded on their machines. */

import { defineStopOrUnloadCommand } from '../shared/deactivation.ts'

export const command = defineStopOrUnloadCommand('stop', {
  description: 'The units can be started again at once. "unload" also takes them off their machines.',
  examples: [
    { line: 'fleetctl stop hello.service', about: 'One unit' },
    { line: "fleetctl stop 'web-*'", about: 'All units with a matching name' },
  ],
})

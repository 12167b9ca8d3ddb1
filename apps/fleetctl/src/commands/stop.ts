/** `fleetctl stop`: stops units and keeps them loaded on their machines. */

import { deactivationCommand } from '../shared/deactivation.ts'

export const command = deactivationCommand('stop', {
  description: 'The units can be started again at once. "unload" also takes them off their machines.',
  examples: [
    { line: 'fleetctl stop hello.service', about: 'One unit' },
    { line: "fleetctl stop 'web-*'", about: 'All units with a matching name' },
  ],
})

/** `fleetctl stop`: units no longer running, but still on their machine. */
import { runDeactivation } from '../change/deactivation.ts'
import type { RunCommand } from '../context.ts'

export const run: RunCommand = (context, invocation) => runDeactivation(context, invocation, 'stop')

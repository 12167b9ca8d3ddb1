/** `fleetctl unload`: units off their machine, but still in the cluster. */
import { runDeactivation } from '../change/deactivation.ts'
import type { RunCommand } from '../context.ts'

export const run: RunCommand = (context, invocation) => runDeactivation(context, invocation, 'unload')

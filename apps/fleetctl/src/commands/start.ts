/** `fleetctl start`: units into the cluster, onto a machine, and running. */
import { runActivation } from '../change/activation.ts'
import type { RunCommand } from '../context.ts'

export const run: RunCommand = (context, invocation) => runActivation(context, invocation, 'start')

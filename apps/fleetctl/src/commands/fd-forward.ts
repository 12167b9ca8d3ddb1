/**
 * `fleetctl fd-forward SOCKET`: connects stdin and stdout to a socket. An original fleetctl runs this over SSH for its
 * `--tunnel`. Source: docs/rules/fleet.md §10.3.
 */
import { defineCommand, exitCodes, type Invocation, isInterruption } from '@cluster/cli'
import { describeError } from '@cluster/prelude'
import type { Context } from '../context.ts'

export const command = defineCommand({
  usage: 'SOCKET',
  description: 'A fleetctl on another computer runs this here for its --tunnel.',
  run,
})

async function run({ io, host, signal }: Context, { args }: Invocation): Promise<number> {
  const [path, ...others] = args
  if (path === undefined || others.length > 0) {
    io.stderr.write('Provide a single argument\n')
    return exitCodes.failed
  }
  try {
    await host.forward(path.replace(/^unix:\/\//, ''), signal)
    return exitCodes.done
  } catch (error) {
    if (isInterruption(error)) throw error
    io.stderr.write(`Failed dialing remote address: ${describeError(error).join(': ')}\n`)
    return exitCodes.failed
  }
}

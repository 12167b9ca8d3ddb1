/**
 * `fleetctl fd-forward SOCKET`: connects stdin and stdout to a socket. An original fleetctl runs this over SSH for its
 * `--tunnel`. Source: docs/rules/fleet.md §10.3.
 */
import { defineCommand, exitCodes, isInterruption } from '@cluster/cli'
import { describeError } from '@cluster/prelude'
import type { CommandContext } from '../context.ts'
import { printErrorLines } from '../print/messages.ts'

export const command = defineCommand<CommandContext>({
  usage: 'SOCKET',
  description: 'A fleetctl on another computer runs this here for its --tunnel.',
  run: async (context, { args: [path, ...others] }) => {
    if (path === undefined || others.length > 0) return printErrorLines(context, 'Provide a single argument')
    try {
      await context.host.forward(path.replace(/^unix:\/\//, ''), context.signal)
      return exitCodes.done
    } catch (error) {
      if (isInterruption(error)) throw error
      return printErrorLines(context, `Failed dialing remote address: ${describeError(error).join(': ')}`)
    }
  },
})

/** auth enable, disable. */

import type { CommandGroup, Invocation } from '@cluster/cli'
import type { V2Api } from '@cluster/kv-client'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { failed, printPlainFailure } from '../failure.ts'
import { totalDeadline, withApi } from '../open-api.ts'

const authEnable = command({
  description: 'Needs a user named root, who may do everything.',
  run: (context, invocation) =>
    switchAuth(context, invocation, 'Enabled', ({ auth }, signal) => auth.enable({ signal })),
})

const authDisable = command({
  run: (context, invocation) =>
    switchAuth(context, invocation, 'Disabled', ({ auth }, signal) => auth.disable({ signal })),
})

async function switchAuth(
  context: Context,
  { args }: Invocation,
  word: string,
  change: (api: V2Api, signal: AbortSignal) => Promise<void>,
): Promise<number> {
  if (args.length !== 0) throw failed('No arguments accepted')
  return await withPlainFailures(context, async (api) => {
    await change(api, totalDeadline(context))
    context.io.stdout.write(`Authentication ${word}\n`)
    return exitCode.done
  })
}

/** Like `withApi`, but prints a failure as the server's bare message and exits with 1. */
export const withPlainFailures = (context: Context, use: (api: V2Api) => Promise<number>): Promise<number> =>
  withApi(context, async (api) => {
    try {
      return await use(api)
    } catch (error) {
      if (context.signal.aborted) throw error
      return printPlainFailure(context, error)
    }
  })

export const auth: CommandGroup<Context> = {
  defaultSubcommand: 'help',
  subcommands: [
    { name: 'enable', summary: 'Turn users and rights on', ...authEnable },
    { name: 'disable', summary: 'Turn users and rights off', ...authDisable },
  ],
}

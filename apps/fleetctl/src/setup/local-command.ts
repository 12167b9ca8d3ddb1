/** Flags and error handling of the commands that change this machine's certificates, fleet.conf and store. */

import {
  type CommandDeclaration,
  type CommandSummary,
  confirmationFlags,
  defineCommand,
  type Flags,
  integerFlag,
  stringFlag,
} from '@cluster/cli'
import { defaultConfigFile, defaultStateDirectory } from '@cluster/fleet-api'
import type { SetupRequest } from '@cluster/machine-setup'
import type { CommandContext } from '../context.ts'
import { timeoutFlag } from '../flags.ts'
import { printFailure, settingsError } from '../print/messages.ts'
import type { SetupFlags } from './run-setup.ts'

/** Where a machine keeps its configuration and its data, and how it is known. */
export const machineFlags = {
  config: stringFlag({ placeholder: 'FILE', default: defaultConfigFile, help: 'Configuration of fleetd' }),
  dir: stringFlag({
    placeholder: 'DIR',
    default: defaultStateDirectory,
    help: 'Directory for certificates and the store',
  }),
  machineId: stringFlag({ placeholder: 'ID', help: 'The ID that fleetd uses, if it differs from /etc/machine-id' }),
  port: integerFlag({
    help: 'The first of three ports: for store clients, peers, and the API with joins (default 2379)',
  }),
  timeout: timeoutFlag(120),
  dryRun: confirmationFlags.dryRun,
}

/** Loads the procedures only when one runs. */
export const setUp = async (context: CommandContext, flags: SetupFlags, request: SetupRequest): Promise<number> =>
  await (await import('./run-setup.ts')).runSetup(context, flags, request)

const remedies: Readonly<Record<string, string>> = {
  EACCES: 'run this command as root',
  ENOSPC: 'the disk is full: make room (df -h /var/lib/fleet /etc), and run the command again',
  EROFS: 'the file system is read-only: repair it, and run the command again',
}

/** Declares a subcommand that needs root, with a remedy for the usual errors of the file system. */
export const defineLocalSubcommand = <F extends Flags>(
  group: string,
  { name, summary, run, ...declaration }: CommandSummary & CommandDeclaration<CommandContext, F>,
) => ({
  name,
  summary,
  ...defineCommand<CommandContext, F>({
    ...declaration,
    run: (context, invocation) =>
      run(context, invocation).catch((error: unknown) => {
        const remedy = error instanceof Error && 'code' in error ? remedies[String(error.code)] : undefined
        const explained = remedy !== undefined && error instanceof Error ? settingsError(error.message, remedy) : error
        return printFailure(context, `Error with "${group} ${name}": `, explained)
      }),
  }),
})

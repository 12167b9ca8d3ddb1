/** Flags, paths and error handling for commands that edit local certificates and fleet.conf without fleetd. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type CommandDeclaration, type CommandSummary, defineCommand, type Flags, stringFlag } from '@cluster/cli'
import { defaultConfigFile, defaultStateDirectory } from '@cluster/fleet-api'
import type { ClusterAuthority } from '@cluster/trust'
import { openClusterAuthority, resolveTrustDirectoryPaths } from '@cluster/trust/files'
import type { CommandContext } from '../context.ts'
import { printFailure, settingsError } from '../print/messages.ts'

/** Where a machine keeps its configuration, its certificates and its store. */
export const machineDirectoryFlags = {
  config: stringFlag({ placeholder: 'FILE', default: defaultConfigFile, help: 'Configuration of fleetd' }),
  dir: stringFlag({
    placeholder: 'DIR',
    default: defaultStateDirectory,
    help: 'Folder for certificates and the store',
  }),
}

/** Declares a subcommand that needs root. Errors are printed after `errorPrefix`; EACCES adds a hint to run as root. */
export const defineRootOnlySubcommand = <F extends Flags>({
  name,
  summary,
  errorPrefix,
  run,
  ...declaration
}: CommandSummary & CommandDeclaration<CommandContext, F> & { readonly errorPrefix: string }) => ({
  name,
  summary,
  ...defineCommand<CommandContext, F>({
    ...declaration,
    run: (context, invocation) =>
      run(context, invocation).catch((error: unknown) => {
        const isDenied = error instanceof Error && 'code' in error && error.code === 'EACCES'
        return printFailure(
          context,
          errorPrefix,
          isDenied ? settingsError(error.message, 'run this command as root') : error,
        )
      }),
  }),
})

export type MachineDataPaths = ReturnType<typeof resolveMachineDataPaths>

/** The paths of certificates, store and audit log below `--dir`. */
export function resolveMachineDataPaths(directory: string) {
  const trust = join(directory, 'trust')
  return {
    ...resolveTrustDirectoryPaths(trust),
    trust,
    store: join(directory, 'store'),
    auditLog: join(directory, 'audit.log'),
  }
}

/** Opens the cluster's CA. @throws FleetctlError if its files are not on this machine */
export async function openLocalClusterCa({ authority }: MachineDataPaths): Promise<ClusterAuthority> {
  if (!existsSync(authority))
    throw settingsError(`there is no ${authority}`, 'use the machine on which "fleetctl cluster init" was run, as root')
  return await openClusterAuthority(authority)
}

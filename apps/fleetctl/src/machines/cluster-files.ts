/** The paths and the machine ID that the cluster commands take from their flags. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { FlagValues } from '@cluster/cli'
import type { ClusterAuthority } from '@cluster/trust'
import { type MachineFiles, machineFilesIn, openClusterAuthority } from '@cluster/trust/files'
import type { Context } from '../context.ts'
import type { clusterFileFlags } from '../flags.ts'
import { SettingsError } from '../print/failure.ts'

export type ClusterFolders = MachineFiles & {
  readonly trust: string
  readonly store: string
  readonly auditLog: string
}

export function foldersOf(flags: FlagValues<typeof clusterFileFlags>): ClusterFolders {
  const trust = join(flags.dir, 'trust')
  return {
    ...machineFilesIn(trust),
    trust,
    store: join(flags.dir, 'store'),
    auditLog: join(flags.dir, 'audit.log'),
  }
}

/** Opens the cluster's CA. @throws SettingsError if its files are not on this machine */
export async function openLocalAuthority({ authority }: ClusterFolders): Promise<ClusterAuthority> {
  if (!existsSync(authority))
    throw new SettingsError('fleetctl/invalid-settings', `there is no ${authority}`, {
      hint: 'use the machine on which "fleetctl cluster init" was run, as root',
    })
  return await openClusterAuthority(authority)
}

/** The ID from `--machine-id` or /etc/machine-id. @throws SettingsError if it is invalid */
export async function machineIdOf({ host }: Context, flags: { readonly machineId: string }): Promise<string> {
  const id = flags.machineId || ((await host.machineId()) ?? '')
  if (/^[0-9a-f]{32}$/.test(id)) return id
  throw new SettingsError('fleetctl/invalid-settings', `"${id}" is not the ID of a machine`, {
    hint: 'it has 32 hex digits, as in /etc/machine-id; or give --machine-id as fleetd has it',
  })
}

/** Adds the hint to run as root to an EACCES error. */
export function withRootHint(error: unknown): unknown {
  if (!(error instanceof Error && 'code' in error && error.code === 'EACCES')) return error
  return new SettingsError('fleetctl/invalid-settings', error.message, { hint: 'run this command as root' })
}

/** Determines the machine ID of this fleetd. */

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { FleetError } from '@cluster/fleet'
import { defaultStateDirectory } from '@cluster/fleet-api'
import { ensureDirectory, writeFileAtomic } from '@cluster/fs'
import { isClusterError } from '@cluster/prelude'
import { readMachineId } from '@cluster/systemd'
import type { FleetdConfig } from './config.ts'

/**
 * Returns the first that applies: `machine_id`; the ID in `state_dir`, generated at the first start; /etc/machine-id.
 * If that file is missing and units run as plain processes, as in a container, an ID is kept in /var/lib/fleet.
 *
 * @throws SystemdError `systemd/host`
 * @throws FleetError `fleet/local-record` if the ID cannot be stored
 */
export async function chooseMachineId(
  { machineId, stateDir, unitManager }: Pick<FleetdConfig, 'machineId' | 'stateDir' | 'unitManager'>,
  systemPath = '/etc/machine-id',
  fallbackDirectory = defaultStateDirectory,
): Promise<string> {
  if (machineId !== '') return machineId
  if (stateDir !== '') return keepMachineId(stateDir)
  try {
    return await readMachineId(systemPath)
  } catch (error) {
    if (unitManager === 'process' && isClusterError(error, 'systemd/host')) return keepMachineId(fallbackDirectory)
    throw error
  }
}

/** /etc/machine-id, if `machine_id` overrides it, as on the successor of a machine. */
export const readHostId = async ({ machineId }: Pick<FleetdConfig, 'machineId'>): Promise<string | undefined> =>
  machineId === '' ? undefined : await readMachineId().catch(() => undefined)

/** Reads a directory's machine ID, or generates it if missing. If two processes race, both use the first one's ID. */
async function keepMachineId(directory: string): Promise<string> {
  const path = join(directory, 'machine-id')
  try {
    ensureDirectory(directory)
    const id = `${randomBytes(16).toString('hex')}\n`
    await writeFileAtomic(path, id, { mode: 0o644, exclusive: true }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error
    })
    return await readMachineId(path)
  } catch (cause) {
    throw new FleetError('fleet/local-record', `cannot store the ID of this machine in ${path}`, {
      hint: 'set state_dir to a directory that this user can write to, or set machine_id; delete the file if it is damaged',
      cause,
    })
  }
}

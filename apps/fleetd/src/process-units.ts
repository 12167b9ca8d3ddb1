/** Runs units as plain processes, without systemd (`unit_manager = process`). */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { nodeCommand } from '@cluster/daemon'
import { FleetError } from '@cluster/fleet'
import type { Clock, Logger } from '@cluster/prelude'
import { createProcessUnitManager, type ProcessUnitManager } from '@cluster/supervisor'
import type { FleetdConfig } from './config.ts'

export type ProcessSupervisorSettings = {
  /** The machine ID. It is the value of `%m`, and fleetctl uses it to find the logs of this machine's units. */
  readonly id: string
  /** The directory that contains the bundled supervisor program. */
  readonly programFolder: string
  readonly log: Logger
  readonly clock: Clock
}

/**
 * Connects to the supervisor of `process_dir`, or starts it. It also writes `machine-id` into that directory, for a
 * local fleetctl.
 *
 * @throws SystemdError `systemd/unavailable`, `systemd/directory`
 * @throws FleetError `fleet/local-record`
 */
export async function openProcessSupervisor(
  { processDir, processEnvironment, hostName }: Pick<FleetdConfig, 'processDir' | 'processEnvironment' | 'hostName'>,
  { id, programFolder, log, clock }: ProcessSupervisorSettings,
): Promise<ProcessUnitManager> {
  const units = await createProcessUnitManager({
    directory: processDir,
    supervisorCommand: [...nodeCommand(), join(programFolder, 'fleetd-supervisor.cjs')],
    identity: { machineId: id, hostName: hostName === '' ? undefined : hostName },
    environment: Object.fromEntries(processEnvironment),
    log,
    clock,
  })
  const path = join(processDir, 'machine-id')
  try {
    await writeFile(path, `${id}\n`, { mode: 0o600 })
  } catch (cause) {
    await units.close()
    throw new FleetError('fleet/local-record', `${path} cannot be written`, {
      hint: 'check the free space, and that process_dir belongs to this user',
      cause,
    })
  }
  return units
}

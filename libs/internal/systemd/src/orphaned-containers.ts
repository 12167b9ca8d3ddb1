/**
 * Stops containers that docker restarted at boot because of their `--restart` policy. Their units have moved to another
 * machine by now, or will start new containers.
 */

import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import type { Clock, Logger } from '@cluster/prelude'
import { tryOrUndefined } from '@cluster/prelude'
import { containerStopScript, restartPolicyRecordDirectory } from '@cluster/unit-manager'
import { type CommandRunner, runAsTransientUnit } from './run-as-unit.ts'

export type OrphanedContainerOptions = {
  /** The directory with one file per unit: a boot ID and the container client. Default: `restartPolicyRecordDirectory`. */
  readonly folder?: string
  readonly bootId: string
  readonly clock: Clock
  readonly log: Logger
  readonly run?: CommandRunner
}

/** docker may start some time after this process, so retry for a minute. */
const triesMax = 20
const pauseMs = 3000

/** Resolves when all orphaned containers are stopped, or when the retries are exhausted. */
export async function stopOrphanedContainers(
  { folder = restartPolicyRecordDirectory, bootId, clock, log, run = runAsTransientUnit }: OrphanedContainerOptions,
  signal: AbortSignal,
): Promise<void> {
  const clientOf = (unit: string): string | undefined => {
    const [boot = '', client] = textOf(`${folder}/${unit}`).split('\n')
    return boot.replaceAll('-', '') === bootId || client === '' ? undefined : client
  }
  const end = async (unit: string): Promise<void> => {
    for (let tries = 1; tries <= triesMax && !signal.aborted; tries += 1) {
      // Reread the unit's boot ID before each try: if it was started again in this boot, its containers must stay.
      const client = clientOf(unit)
      if (client === undefined) return
      if ((await run(['/bin/sh', '-c', containerStopScript(client, unit)])) === undefined) {
        if (clientOf(unit) === undefined) return
        log.info('containers of an earlier boot are stopped', { unit })
        rmSync(`${folder}/${unit}`, { force: true })
        return
      }
      await clock.sleep(pauseMs, signal)
    }
    if (!signal.aborted) log.warn('a container that may have come back without its unit cannot be stopped', { unit })
  }
  await Promise.all((existsSync(folder) ? readdirSync(folder) : []).map(end))
}

/** Reads a unit's record of boot ID and container client; `''` if the unit has stopped and removed it meanwhile. */
function textOf(file: string): string {
  return tryOrUndefined(() => readFileSync(file, 'utf8')) ?? ''
}

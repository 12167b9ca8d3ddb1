/**
 * Finds the processes that services have left. systemd keeps a service in memory while its control group has a process,
 * also without a unit file. An empty file in `folder` marks an unloaded service as ours, for the next fleetd too.
 */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import type { Logger } from '@cluster/prelude'
import { hasEnded, type Leftover, type UnitRuntimeState } from '@cluster/unit-manager'
import type { BusConnection } from './bus.ts'
import { listProcesses, listUnits } from './systemd-bus.ts'

export function createLeftoverFinder(folder: string, connection: () => BusConnection, log: Logger) {
  const unloaded = new Set(existsSync(folder) ? readdirSync(folder) : [])
  /** The invocation of each loaded service that is known to have left nothing. systemd is not asked about it again. */
  const clean = new Map<string, string>()

  async function readProcesses(name: string): Promise<Leftover['processes']> {
    const processes = await listProcesses(connection(), name)
    if (processes.length === 0) return []
    // The processes may be those of a run that has just begun, or of a host unit that has taken the name.
    const [listed] = await listUnits(connection(), [name])
    return hasEnded(listed?.activeState ?? 'inactive') ? processes : []
  }

  async function check(unit: string, state: UnitRuntimeState | undefined): Promise<readonly Leftover[]> {
    if (state?.lingering !== undefined) return [{ unit, processes: state.lingering }]
    const invocation = state?.invocationId ?? ''
    if (state !== undefined && (!isDown(state) || clean.get(unit) === invocation)) return []
    const processes = await readProcesses(unit)
    if (processes.length > 0) return [{ unit, processes }]
    if (state !== undefined) clean.set(unit, invocation)
    if (unloaded.delete(unit)) rmSync(join(folder, unit), { force: true })
    return []
  }

  return {
    /** Implements `UnitManager.findLeftovers`, given the result of `list`. */
    async find(loaded: ReadonlyMap<string, UnitRuntimeState>): Promise<readonly Leftover[]> {
      const services = [...new Set([...loaded.keys(), ...unloaded])].filter(isService).sort()
      return (await Promise.all(services.map((name) => check(name, loaded.get(name))))).flat()
    },
    /** Called between the stop of a unit and the removal of its file. */
    async beforeUnload(name: string): Promise<void> {
      clean.delete(name)
      if (!isService(name) || (await listProcesses(connection(), name)).length === 0) return
      unloaded.add(name)
      try {
        ensureDirectory(folder, 0o700)
        writeFileSync(join(folder, name), '')
      } catch (error) {
        // A machine with a full disk is drained, so the unload must go on.
        log.warn('the processes that a unit has left are reported only until fleetd restarts', { unit: name, error })
      }
    },
  }
}

const isService = (name: string): boolean => name.endsWith('.service')

/** A service with a job under way is about to run again, or its state is about to change. */
const isDown = ({ activeState, job, takenBy }: UnitRuntimeState): boolean =>
  hasEnded(activeState) && job?.result !== 'running' && takenBy === undefined

/** Reads the processor time and the memory of this machine, and those of services from systemd. */
import { cpus, freemem, totalmem } from 'node:os'
import type { MachineUsage, UnitRuntimeState, UnitUsage } from '@cluster/unit-manager'
import type { BusConnection } from './bus.ts'
import { unitObjectPath } from './object-path.ts'
import { readProperty } from './systemd-bus.ts'

/** @throws SystemdError `systemd/unavailable`, `systemd/timeout` */
export async function readUsage(
  connection: BusConnection,
  states: ReadonlyMap<string, UnitRuntimeState>,
): Promise<MachineUsage> {
  const units: UnitUsage[] = []
  // One unit at a time, so that the agent's own calls do not queue behind these.
  for (const [name, { loadState, restarts = 0, result, previousRun }] of states) {
    if (!name.endsWith('.service') || loadState !== 'loaded') continue
    const read = async (key: string): Promise<number | undefined> => {
      const from = 'org.freedesktop.systemd1.Service'
      const value = Number(
        await readProperty(connection, { what: `usage of ${name}`, path: unitObjectPath(name), from, key }),
      )
      // systemd gives 2⁶⁴ - 1 for a counter that it does not have.
      return value < 2 ** 63 ? value : undefined
    }
    const [nanoseconds, memoryBytes] = await Promise.all([read('CPUUsageNSec'), read('MemoryCurrent')])
    const wasOutOfMemory = [result, previousRun?.result].includes('oom-kill')
    units.push({ name, cpuSeconds: nanoseconds && nanoseconds / 1e9, memoryBytes, restarts, wasOutOfMemory })
  }
  const busyMs = cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0)
  return { cpuSeconds: busyMs / 1000, memoryBytes: totalmem() - freemem(), units }
}

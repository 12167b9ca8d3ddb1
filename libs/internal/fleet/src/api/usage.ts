/** `GET usage`, an extension of fleet's API: the counters of machines and units, beside what is reserved. */
import type { FleetUsage } from '@cluster/fleet-api'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ReadMachineUsage } from '../streams/usage.ts'
import type { RouteHandler } from './context.ts'
import { knownMachines } from './inventory.ts'
import { errorReply } from './reply.ts'

export const listUsage: RouteHandler<'listUsage'> = async ({ readView, readUsage }, { input, signal, whileIdle }) =>
  readUsage === undefined
    ? errorReply(404, '')
    : await whileIdle(usageOf(await readView(1, signal), readUsage, input.machineIds))

/** The usage of the machines that are up. With `machineIds`, no other machine is asked. */
export function usageOf(
  view: ClusterView,
  readUsage: ReadMachineUsage,
  machineIds?: readonly string[],
): Promise<readonly FleetUsage[]> {
  const wanted = machineIds && new Set(machineIds)
  const up = knownMachines(view).filter(({ id }) => view.machines.has(id) && wanted?.has(id) !== false)
  return Promise.all(
    up.map(async ({ id: machineId, hostName, allocated = {}, capacity = {} }): Promise<FleetUsage> => {
      const reading = await readUsage(machineId)
      const known = { machineId, hostName, reserved: allocated, capacity }
      if (!reading.ok) return { ...known, problem: reading.error, units: [] }
      // A machine speaks only of its own units, and of each once.
      const units = [...new Map(reading.value.units.map((usage) => [usage.name, usage])).values()].flatMap((usage) => {
        const unit = view.units.get(usage.name)
        return unit?.machine === machineId || unit?.requirements.global ? { ...usage, reserved: unit.needs ?? {} } : []
      })
      return { ...reading.value, ...known, units }
    }),
  )
}

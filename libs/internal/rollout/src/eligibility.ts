/** Whether a unit's own lines allow a machine, whatever else runs there. */
import type { Machine, Unit } from '@cluster/scheduler'
import { matchesMachineId, matchesMetadata } from '@cluster/scheduler/internal'

/** Checks `MachineID=`, `MachineMetadata=` and `MachineLabel=`, as the scheduler does. */
export const isEligibleMachine = (
  unit: Pick<Unit, 'requirements' | 'settings'>,
  machine: Pick<Machine, 'id' | 'metadata' | 'apiMetadata'>,
): boolean => matchesMachineId(unit.requirements.machineId ?? machine.id, machine.id) && matchesMetadata(unit, machine)

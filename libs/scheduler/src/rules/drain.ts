/**
 * Draining, shared by the engine and by what-if. The planner treats a drained machine as lost: it gets no new unit,
 * units that fit elsewhere leave it, and the others keep running there.
 */
import type { ClusterState, Machine } from '../model.ts'

/** Whether the planner is given this machine, which it is unless the machine is drained. */
export const isNotDrained = ({ isDrained }: Machine): boolean => isDrained !== true

/** Whether a machine takes no further units. */
export const isClosed = ({ isCordoned, isDrained }: Machine): boolean => isCordoned === true || isDrained === true

/** The cluster state without its drained machines, as the engine plans it. */
export const withoutDrainedMachines = <UnitData, MachineData>(
  state: ClusterState<UnitData, MachineData>,
): ClusterState<UnitData, MachineData> => ({
  ...state,
  machines: state.machines.filter(isNotDrained),
})

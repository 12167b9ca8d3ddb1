/** The oneshots that are in a run, for previews and for the progress of a drain. */
import { type FleetUnitState, isExecuting } from '@cluster/fleet-api'
import { describeUnit } from '@cluster/unit-file/internal'
import type { FleetSnapshot } from './cluster-snapshot.ts'

/** The states of the oneshots that are running now. */
export const findRunningJobs = ({
  units,
  states,
}: Pick<FleetSnapshot, 'units' | 'states'>): readonly FleetUnitState[] =>
  states.filter((state) => isExecuting(state) && describeUnit(units.get(state.name) ?? { options: [] }).isOneshot)

/** The oneshots that are in a run, for previews and for the progress of a drain. */
import type { FleetUnitState } from '@cluster/fleet-api'
import { isExecuting, isOneshot } from '@cluster/fleet-api'
import type { FleetSnapshot } from './cluster-snapshot.ts'

/** The states of the oneshots that are running now. */
export const findRunningJobs = ({
  units,
  states,
}: Pick<FleetSnapshot, 'units' | 'states'>): readonly FleetUnitState[] =>
  states.filter((state) => isExecuting(state) && isOneshot({ options: units.get(state.name)?.options ?? [] }))

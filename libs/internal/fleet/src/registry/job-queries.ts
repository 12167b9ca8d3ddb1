/** The questions about running jobs, asked of a view of the registry. Pure. */
import { createJobQueries } from '@cluster/fleet-api'
import { type ClusterView, unitStatesOnLiveMachines } from './cluster-view.ts'

/** Costs one pass over all units. */
export const jobQueriesOf = (view: ClusterView) =>
  createJobQueries({
    units: view.units,
    machineOf: (unit) => view.units.get(unit)?.machine,
    statesOf: (unit) => unitStatesOnLiveMachines(view, unit),
    ownerOf: (unit) => view.records.owner.get(unit),
  })

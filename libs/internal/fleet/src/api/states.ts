/** The routes `state` and `state/NAME`: the systemd states of units. Source: docs/rules/fleet.md §8. */

import type { FleetUnitState } from '@cluster/fleet-api'
import { type ClusterView, unitStatesOnLiveMachines } from '../registry/cluster-view.ts'
import type { UnitState } from '../registry/codec.ts'
import type { RouteHandler } from './context.ts'
import { pagedReply } from './pages.ts'
import { errorReply } from './reply.ts'

/** All states, sorted by unit and then by machine. */
export const allStates = (view: ClusterView): readonly FleetUnitState[] =>
  [...view.states.keys()]
    .sort()
    .flatMap((name) => unitStatesOnLiveMachines(view, name).map((state) => toFleetUnitState(name, state)))

export const toFleetUnitState = (
  name: string,
  { machine, hash, loadState, activeState, subState, report }: UnitState,
): FleetUnitState => ({ name, machineId: machine, hash, loadState, activeState, subState, report })

export const listStates: RouteHandler<'listStates'> = ({ registry, readView, tokenLimit }, call) => {
  const { machineId: machine = '', unit = '' } = call.input
  // Read only this unit's keys if possible: a waiting client polls several times a second, and a full read of a large
  // registry takes a second.
  const read: typeof readView = async (page, signal) =>
    (await registry.readStates(unit, signal)) ?? (await readView(page, signal))
  const isWanted = ({ machineId, name }: FleetUnitState): boolean =>
    (machine === '' || machineId === machine) && (unit === '' || name === unit)
  const list = (view: ClusterView) => allStates(view).filter(isWanted)
  return pagedReply({ readView: read, tokenLimit }, call, list, (state) => state)
}

/** For a global unit, returns the state on the machine with the smallest ID. */
export const getUnitState: RouteHandler<'getState'> = async ({ readView }, { name, signal }) => {
  const view = await readView(1, signal)
  const state = unitStatesOnLiveMachines(view, name).map((each) => toFleetUnitState(name, each))[0]
  // Without a state, the original fleetd drops the connection; we send 404 (docs/rules/fleet.md trap 14).
  return state ?? errorReply(404, 'unit state does not exist')
}

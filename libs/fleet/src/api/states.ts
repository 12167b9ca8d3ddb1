/** `state` and `state/N`. Source: docs/rules/fleet.md §8. */
import type { FleetUnitState } from '@cluster/fleet-api'
import { type ClusterView, statesOf } from '../registry/cluster-view.ts'
import type { UnitState } from '../registry/codec.ts'
import { brakeWarning } from './brake.ts'
import type { RouteHandler } from './context.ts'
import { pageOf, requestedPage } from './pages.ts'
import { customReply, errorReply } from './reply.ts'

/** All states, sorted by unit and then by machine. */
const allStates = (view: ClusterView): readonly FleetUnitState[] =>
  [...view.states.keys()].sort().flatMap((name) => statesOf(view, name).map((state) => toFleetUnitState(name, state)))

export const toFleetUnitState = (
  name: string,
  { machine, hash, loadState, activeState, subState, report }: UnitState,
): FleetUnitState => ({ name, machineId: machine, hash, loadState, activeState, subState, report })

export const listStates: RouteHandler<'listStates'> = async (
  { registry, readView, tokenLimit },
  { input, request, signal },
) => {
  const page = requestedPage(request.query, tokenLimit)
  if (!page.ok) return page.error
  const { machineId: machine = '', unit = '' } = input
  // Read only this unit's keys if possible: a waiting client polls several times a second, and a full read of a large
  // registry takes a second.
  const view = (await registry.readStates(unit, signal)) ?? (await readView(page.value, signal))
  const states = allStates(view).filter(
    (state) => (machine === '' || state.machineId === machine) && (unit === '' || state.name === unit),
  )
  return customReply(pageOf(states, page.value, tokenLimit), { headers: brakeWarning(view) })
}

/** For a global unit, returns the state on the machine with the smallest ID. */
export const getState: RouteHandler<'getState'> = async ({ readView }, { name, signal }) => {
  const view = await readView(1, signal)
  const state = allStates(view).find((each) => each.name === name)
  // The original drops the connection here (trap 14).
  return state ?? errorReply(404, 'unit state does not exist')
}

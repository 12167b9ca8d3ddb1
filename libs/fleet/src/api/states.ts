/** `state` and `state/N`. Source: docs/rules/fleet.md §8. */
import { encodePage, encodeUnitState, type FleetUnitState } from '@cluster/fleet-api'
import type { HttpRequest, HttpResponse } from '@cluster/http'
import { type ClusterView, statesOf } from '../registry/cluster-view.ts'
import type { UnitState } from '../registry/codec.ts'
import { errorAnswer, jsonAnswer, refused } from './answers.ts'
import { brakeWarning } from './brake.ts'
import type { ApiContext } from './context.ts'
import { pageOf, requestedPage } from './pages.ts'

/** By unit, then by machine. */
const allStates = (view: ClusterView): readonly FleetUnitState[] =>
  [...view.states.keys()].sort().flatMap((name) => statesOf(view, name).map((state) => wireState(name, state)))

export const wireState = (
  name: string,
  { machine, hash, loadState, activeState, subState, report }: UnitState,
): FleetUnitState => ({ name, machineId: machine, hash, loadState, activeState, subState, report })

export async function listStates(
  { registry, readView, tokenLimit }: ApiContext,
  request: HttpRequest,
): Promise<HttpResponse> {
  const page = requestedPage(request.query, tokenLimit)
  if (!page.ok) return refused(page.error)
  // The first value of a filter counts, and an empty one is none.
  const machine = request.query.get('machineID') ?? ''
  const unit = request.query.get('unitName') ?? ''
  // Whoever waits for a unit asks several times a second, and a large registry takes a second to read.
  const view = (await registry.readStates(unit, request.signal)) ?? (await readView(page.value, request.signal))
  const states = allStates(view).filter(
    (state) => (machine === '' || state.machineId === machine) && (unit === '' || state.name === unit),
  )
  const { items, nextPageToken } = pageOf(states, page.value, tokenLimit)
  return jsonAnswer(encodePage('states', items.map(encodeUnitState), nextPageToken), brakeWarning(view))
}

/** Of a global unit, the state on the machine with the smallest ID. */
export async function getState({ readView }: ApiContext, request: HttpRequest, name: string): Promise<HttpResponse> {
  const view = await readView(1, request.signal)
  const state = allStates(view).find((each) => each.name === name)
  // The original drops the connection here (trap 14).
  return state === undefined ? errorAnswer(404, 'unit state does not exist') : jsonAnswer(encodeUnitState(state))
}

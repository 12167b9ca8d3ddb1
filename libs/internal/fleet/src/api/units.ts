/** Listing, reading and destroying units. Source: docs/rules/fleet.md §8. */

import type { FleetUnit } from '@cluster/fleet-api'
import { groupOf } from '@cluster/rollout'
import { byteLength, parseFleetName } from '@cluster/unit-file/internal'
import { FleetError } from '../errors.ts'
import {
  type ClusterView,
  type RegistryUnit,
  unitCurrentState,
  unitStatesOnLiveMachines,
} from '../registry/cluster-view.ts'
import type { Registry } from '../registry/registry.ts'
import type { AccessCheck, ApiContext, RouteHandler, RouteRequest } from './context.ts'
import { pagedReply, valuesByKeyOrder } from './pages.ts'
import { type ErrorReply, errorReply } from './reply.ts'

export const unitNotFoundReply = (): ErrorReply => errorReply(404, 'unit does not exist')

/**
 * The agent reports a stopped unit as launched for one more second (`stopReportDelayMs`), which the original fleetctl needs.
 * That client is recognised by `alt=json` in its query; other clients see the stop at once.
 */
function stateFor(query: URLSearchParams | undefined, view: ClusterView, unit: RegistryUnit) {
  const { activeState, report } =
    unitStatesOnLiveMachines(view, unit.name).find(({ machine }) => machine === unit.machine) ?? {}
  const isStopped = unit.targetState === 'loaded' && activeState === 'inactive' && report?.job?.kind === 'stop'
  return isStopped && query?.has('alt') !== true ? 'loaded' : unitCurrentState(view, unit)
}

/** The API form of a unit. As in fleet, a global unit has no machine, and a `currentState` only in list replies. */
export function toFleetUnit(view: ClusterView, unit: RegistryUnit, at: 'list' | 'single', query?: URLSearchParams) {
  const targetState = unit.targetState ?? unit.unknownTargetState
  const isGlobal = unit.requirements.global
  const currentState = isGlobal ? (at === 'list' ? 'inactive' : undefined) : stateFor(query, view, unit)
  const lastRuns = view.records.jobRuns.get(unit.name)?.last.map(({ invocation: _, ...run }) => run) ?? []
  return {
    name: unit.name,
    options: unit.options,
    targetState,
    currentState,
    ...(lastRuns.length === 0 ? {} : { lastRuns }),
    ...(unit.machine === undefined || isGlobal ? {} : placeOf(unit.machine, unit.cameFrom)),
  } satisfies FleetUnit
}

/** The unit's machine, and its previous machine (`cameFrom`) if the unit has moved. */
const placeOf = (machineId: string, cameFrom: string | undefined): Pick<FleetUnit, 'machineId' | 'cameFrom'> =>
  cameFrom === undefined || cameFrom === machineId ? { machineId } : { machineId, cameFrom }

export const listUnits: RouteHandler<'listUnits'> = (context, call) => {
  const convert = (unit: RegistryUnit, view: ClusterView) => toFleetUnit(view, unit, 'list', call.request.query)
  return pagedReply(context, call, ({ units }) => valuesByKeyOrder(units), convert)
}

/** Reads one unit's keys from the registry. An overlong name is not looked up, because the store may refuse its key. */
export const lookUpUnit = async (registry: Registry, name: string, signal: AbortSignal) =>
  byteLength(name) <= 256 ? await registry.readUnit(name, signal) : undefined

export const getUnit: RouteHandler<'getUnit'> = async ({ registry }, { name, request, signal }) => {
  const stored = await lookUpUnit(registry, name, signal)
  if (stored === undefined) return unitNotFoundReply()
  return toFleetUnit(stored, requireReadableUnit(stored, name), 'single', request.query)
}

/** Also destroys an unreadable unit, since there may be no other way to remove it. */
export const deleteUnit: RouteHandler<'deleteUnit'> = async ({ registry }, { name, signal, guard, noteRequest }) => {
  const stored = await lookUpUnit(registry, name, signal)
  if (stored === undefined) return unitNotFoundReply()
  const denial = await authorizeUnitSubmit(guard, registry, name, stored.units.get(name)?.hash)
  const refusal = denial ?? (await refuseOwnedUnit(registry, name, stored, signal))
  if (refusal !== undefined) return refusal
  noteRequest('unit', name, 'destroy')
  // A new unit of this name must not inherit the request.
  await registry.api.keys.stepRequest(name).delete({ signal })
  await registry.api.destroyUnit(name, signal)
  return undefined
}

/**
 * Refuses to destroy or replace a unit of an application, and to create an instance of one of its templates. The
 * leader would undo it.
 *
 * @param stored the view of the unit; `undefined` if it does not exist
 */
export async function refuseOwnedUnit(
  { applications }: Registry,
  name: string,
  stored: ClusterView | undefined,
  signal: AbortSignal,
): Promise<ErrorReply | undefined> {
  const { isInstance = false, template = '' } = parseFleetName(name) ?? {}
  const isNewInstance = stored === undefined && isInstance
  const owner = isNewInstance
    ? (await applications.readGroupOwners(signal)).get(template)
    : stored?.records.owner.get(name)
  // A unit whose application's key was deleted in the store could otherwise never be removed.
  if (owner === undefined || !(await applications.exists(owner, signal))) return undefined
  const scale = isInstance
    ? `, or the number of instances with "fleetctl scale ${template.replace(/\.service$/, '')} N"`
    : ''
  const remedy = `change its directory and run "fleetctl apply"${scale}`
  return errorReply(409, `${name} belongs to the application ${owner}: ${remedy}`)
}

/**
 * Refuses to start a unit whose data an unfinished update has given to its successor. It would take the data back at the
 * next boot, although the successor may have converted it.
 */
export async function refuseSupersededUnit(
  { registry, readView }: ApiContext,
  { name, signal }: RouteRequest,
  stored: ClusterView | undefined,
): Promise<ErrorReply | undefined> {
  const owner = stored?.records.owner.get(name)
  if (owner === undefined || stored?.units.get(name)?.settings?.sticky !== true) return undefined
  const { application, revisions } = await registry.applications.read(owner, signal)
  if (application === undefined || !['rolling', 'paused', 'halted'].includes(application.state)) return undefined
  const groups = revisions.get(application.revisions.at(-1)?.number ?? 0)?.groups
  if (groups === undefined || groups.some((group) => group.name === groupOf(name))) return undefined
  const { units, records } = await readView(1, signal)
  const [successor] = [...records.unitData].find(([unit, data]) => data.successorOf === name && units.has(unit)) ?? []
  if (successor === undefined) return undefined
  return errorReply(409, `${successor} has taken over the data of ${name}; to go back: fleetctl rollback ${owner}/`)
}

/**
 * Checks the `submit` right. A caller with only `run` may still create and destroy instances whose content is that of
 * their template in the cluster.
 */
export async function authorizeUnitSubmit(
  guard: AccessCheck,
  registry: Registry,
  name: string,
  hash: string | undefined,
): Promise<ErrorReply | undefined> {
  const refusal = guard({ action: 'submit', unit: name })
  const { isInstance = false, template = '' } = parseFleetName(name) ?? {}
  if (refusal === undefined || !isInstance || hash === undefined) return refusal
  const original = (await registry.readUnit(template))?.units.get(template)
  return original?.hash === hash ? guard({ action: 'run', unit: name }) : refusal
}

/**
 * Returns the unit of this name, which the caller knows to be in the view.
 *
 * @throws FleetError `fleet/unreadable-unit`
 */
export function requireReadableUnit({ units, unreadableUnits }: ClusterView, name: string): RegistryUnit {
  const unit = units.get(name)
  if (unit !== undefined) return unit
  const problem = unreadableUnits.get(name)?.problem ?? 'it is damaged'
  throw new FleetError('fleet/unreadable-unit', `unit ${name} cannot be used: ${problem}`, {
    hint: 'submit it again with its content, or destroy it',
  })
}

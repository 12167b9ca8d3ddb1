/** `units` and `units/N`. Source: docs/rules/fleet.md §8. */
import { encodeWarning, type FleetUnit } from '@cluster/fleet-api'
import { readText } from '@cluster/http'
import { findMachineOfCycles } from '@cluster/scheduler'
import { byteLength, parseFleetName } from '@cluster/unit-file'
import { FleetError } from '../errors.ts'
import type { UnitContent } from '../registry/api-writes.ts'
import {
  type ClusterView,
  clusterStateOf,
  currentStateOf,
  type RegistryUnit,
  statesOf,
} from '../registry/cluster-view.ts'
import type { Registry } from '../registry/registry.ts'
import { brakeWarning } from './brake.ts'
import type { ApiContext, Guard, RouteHandler, RouteResult } from './context.ts'
import { pageOf, requestedPage } from './pages.ts'
import { customReply, type ErrorReply, errorReply } from './reply.ts'
import { checkContent, checkContentType, checkTargetState, readUnitRequest, type UnitRequest } from './unit-request.ts'

/** A JSON body may spell every byte of a unit in six. */
const bodyBytesMax = 8 * 1024 * 1024

export const noSuchUnit = (): ErrorReply => errorReply(404, 'unit does not exist')

/**
 * A machine calls a stopped unit launched for one more second (`stopDelayMs`), for the original fleetctl. That one adds
 * `alt=json` to every request. Everybody else is told of the stop at once.
 */
function stateFor(
  query: URLSearchParams | undefined,
  view: Pick<ClusterView, 'states' | 'machines'>,
  unit: RegistryUnit,
) {
  const { activeState, report } = statesOf(view, unit.name).find(({ machine }) => machine === unit.machine) ?? {}
  const isStopped = unit.targetState === 'loaded' && activeState === 'inactive' && report?.job?.kind === 'stop'
  return isStopped && query?.has('alt') !== true ? 'loaded' : currentStateOf(view, unit)
}

/** A global unit is everywhere or nowhere: it has no machine, and its state is said in lists only (trap 13). */
export function wireUnit(
  view: Pick<ClusterView, 'states' | 'machines'>,
  unit: RegistryUnit,
  place: 'list' | 'single',
  query?: URLSearchParams,
): FleetUnit {
  const targetState = unit.targetState ?? unit.unknownTargetState
  const isGlobal = unit.requirements.global
  const currentState = isGlobal ? (place === 'list' ? 'inactive' : undefined) : stateFor(query, view, unit)
  return {
    name: unit.name,
    options: unit.options,
    targetState,
    currentState,
    ...(unit.machine === undefined || isGlobal ? {} : placeOf(unit.machine, unit.cameFrom)),
  }
}

/** Where a unit came from is said of one that has moved. */
const placeOf = (machineId: string, cameFrom: string | undefined): Pick<FleetUnit, 'machineId' | 'cameFrom'> =>
  cameFrom === undefined || cameFrom === machineId ? { machineId } : { machineId, cameFrom }

export const listUnits: RouteHandler<'listUnits'> = async ({ readView, tokenLimit }, { request, signal }) => {
  const page = requestedPage(request.query, tokenLimit)
  if (!page.ok) return page.error
  const view = await readView(page.value, signal)
  const units = [...view.units.values()].sort((one, other) => (one.name < other.name ? -1 : 1))
  const { items, nextPageToken } = pageOf(units, page.value, tokenLimit)
  const listed = items.map((unit) => wireUnit(view, unit, 'list', request.query))
  return customReply({ items: listed, nextPageToken }, { headers: brakeWarning(view) })
}

/** No store has a key for a longer name, and no unit has such a name. */
export const canExist = (name: string): boolean => byteLength(name) <= 256

export const getUnit: RouteHandler<'getUnit'> = async ({ registry }, { name, request, signal }) => {
  if (!canExist(name)) return noSuchUnit()
  const stored = await registry.readUnit(name, signal)
  if (stored === undefined) return noSuchUnit()
  return wireUnit(stored, readableUnit(stored, name), 'single', request.query)
}

/** A unit that cannot be read can be destroyed all the same: there may be no other way to be rid of it. */
export const deleteUnit: RouteHandler<'deleteUnit'> = async ({ registry }, { name, signal, guard }) => {
  if (!canExist(name)) return noSuchUnit()
  const stored = await registry.readUnit(name, signal)
  if (stored === undefined) return noSuchUnit()
  const refusal = await guardContent(guard, registry, name, stored.units.get(name)?.hash)
  if (refusal !== undefined) return refusal
  await registry.api.destroyUnit(name, signal)
  return undefined
}

export const putUnit: RouteHandler<'putUnit'> = async (context, { name, request, signal, guard, noteChange }) => {
  const contentType = checkContentType(request.headers)
  if (!contentType.ok) return contentType.error
  const asked = readUnitRequest(name, await readText(request.body, { sizeBytesMax: bodyBytesMax }))
  if (!asked.ok) return asked.error
  const stored = await context.registry.readUnit(name, signal)
  const { options, targetState } = asked.value
  const state = `state ${targetState.slice(0, 20) || 'not given'}`
  noteChange(state)
  if (options.length === 0) {
    if (stored === undefined) return errorReply(409, 'unit does not exist and options field empty')
    return retarget(context, signal, name, asked.value)
  }
  const content = checkContent(name, options)
  if (!content.ok) return content.error
  if (stored?.units.get(name)?.hash === content.value.hash) return retarget(context, signal, name, asked.value)
  noteChange(`${state}; content ${content.value.hash}`)
  const refusal = await guardContent(guard, context.registry, name, content.value.hash)
  if (refusal !== undefined) return refusal
  return store(context, signal, asked.value, content.value, stored !== undefined)
}

/** Whoever may only run units may still make and remove instances of a template that is in the cluster. */
async function guardContent(
  guard: Guard,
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

async function retarget(
  { registry }: ApiContext,
  signal: AbortSignal,
  name: string,
  { targetState: text }: UnitRequest,
): Promise<RouteResult<'putUnit'>> {
  if (text === '') return errorReply(409, 'must provide DesiredState to update existing unit')
  const targetState = checkTargetState(name, text)
  if (!targetState.ok) return targetState.error
  await registry.api.setTargetState(name, targetState.value, signal)
  return undefined
}

async function store(
  context: ApiContext,
  signal: AbortSignal,
  { targetState: text }: UnitRequest,
  { warnings: said, ...content }: UnitContent & { readonly warnings: readonly string[] },
  isThere: boolean,
): Promise<RouteResult<'putUnit'>> {
  const { name } = content
  const targetState = checkTargetState(name, text)
  if (!targetState.ok) return targetState.error
  const { registry } = context
  // Several writes that belong together: once begun they are finished, whether or not somebody still waits for the answer.
  if (isThere) await registry.api.replaceUnit(content, targetState.value)
  else await registry.api.createUnit(content, targetState.value)
  const warnings = [...said, ...(await cycleWarnings(context, signal, name, content.text))]
  return customReply(undefined, {
    status: 201,
    headers: warnings.map((warning) => ['Warning', encodeWarning(warning)]),
  })
}

/** Units that wait for each other wait for ever. Each of them may be right by itself, so this is said, not refused. */
async function cycleWarnings(
  { readView }: ApiContext,
  signal: AbortSignal,
  name: string,
  text: string,
): Promise<readonly string[]> {
  if (!text.includes('MachineOf')) return []
  const view = await readView(1, signal)
  const unit = view.units.get(name)
  if (unit === undefined || unit.requirements.machineOf.length === 0) return []
  return findMachineOfCycles(clusterStateOf(view).units)
    .filter((cycle) => cycle.includes(name))
    .map((cycle) => `MachineOf goes round in a circle, no machine can run these units: ${cycle.join(' -> ')}`)
}

/**
 * The unit of a view that has one of this name.
 *
 * @throws FleetError `fleet/unreadable-unit`
 */
export function readableUnit({ units, unreadableUnits }: ClusterView, name: string): RegistryUnit {
  const unit = units.get(name)
  if (unit !== undefined) return unit
  const problem = unreadableUnits.get(name)?.problem ?? 'it is damaged'
  throw new FleetError('fleet/unreadable-unit', `unit ${name} cannot be used: ${problem}`, {
    hint: 'submit it again with its content, or destroy it',
  })
}

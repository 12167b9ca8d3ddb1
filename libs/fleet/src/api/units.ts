/** `units` and `units/N`. Source: docs/rules/fleet.md §8; `units/N/why` is an addition of ours. */
import {
  encodeExplanation,
  encodePage,
  encodeUnit,
  encodeWarning,
  explanationOf,
  type FleetUnit,
} from '@cluster/fleet-api'
import { type HttpRequest, type HttpResponse, readText } from '@cluster/http'
import { brakeText, explain as explainUnit, findMachineOfCycles } from '@cluster/scheduler'
import { byteLength, parseFleetName, readAtMostOne } from '@cluster/unit-file'
import { FleetError } from '../errors.ts'
import type { UnitContent } from '../registry/api-writes.ts'
import {
  type ClusterView,
  clusterStateOf,
  currentStateOf,
  type RegistryUnit,
  statesOf,
} from '../registry/cluster-view.ts'
import type { UnitState } from '../registry/codec.ts'
import type { Registry } from '../registry/registry.ts'
import type { Guard } from './access.ts'
import { bareAnswer, errorAnswer, jsonAnswer, refused } from './answers.ts'
import { brakeWarning, standingBrake } from './brake.ts'
import type { ApiContext } from './context.ts'
import { pageOf, requestedPage } from './pages.ts'
import { checkContent, checkContentType, checkTargetState, readUnitRequest, type UnitRequest } from './unit-request.ts'

/** A JSON body may spell every byte of a unit in six. */
const bodyBytesMax = 8 * 1024 * 1024

export const noSuchUnit = (): HttpResponse => errorAnswer(404, 'unit does not exist')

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

export async function listUnits({ readView, tokenLimit }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const page = requestedPage(request.query, tokenLimit)
  if (!page.ok) return refused(page.error)
  const view = await readView(page.value, request.signal)
  const units = [...view.units.values()].sort((one, other) => (one.name < other.name ? -1 : 1))
  const { items, nextPageToken } = pageOf(units, page.value, tokenLimit)
  const encoded = items.map((unit) => encodeUnit(wireUnit(view, unit, 'list', request.query)))
  return jsonAnswer(encodePage('units', encoded, nextPageToken), brakeWarning(view))
}

/** No store has a key for a longer name, and no unit has such a name. */
export const canExist = (name: string): boolean => byteLength(name) <= 256

export async function getUnit({ registry }: ApiContext, request: HttpRequest, name: string): Promise<HttpResponse> {
  if (!canExist(name)) return noSuchUnit()
  const stored = await registry.readUnit(name, request.signal)
  if (stored === undefined) return noSuchUnit()
  return jsonAnswer(encodeUnit(wireUnit(stored, readableUnit(stored, name), 'single', request.query)))
}

/** A unit that cannot be read can be destroyed all the same: there may be no other way to be rid of it. */
export async function deleteUnit(
  { registry }: ApiContext,
  request: HttpRequest,
  name: string,
  guard: Guard,
): Promise<HttpResponse> {
  if (!canExist(name)) return noSuchUnit()
  const stored = await registry.readUnit(name, request.signal)
  if (stored === undefined) return noSuchUnit()
  const refusal = await guardContent(guard, registry, name, stored.units.get(name)?.hash)
  if (refusal !== undefined) return refusal
  await registry.api.destroyUnit(name, request.signal)
  return bareAnswer(204)
}

export async function putUnit(
  context: ApiContext,
  request: HttpRequest,
  name: string,
  guard: Guard,
): Promise<HttpResponse> {
  const contentType = checkContentType(request.headers)
  if (!contentType.ok) return refused(contentType.error)
  const asked = readUnitRequest(name, await readText(request.body, { sizeBytesMax: bodyBytesMax }))
  if (!asked.ok) return refused(asked.error)
  const stored = await context.registry.readUnit(name, request.signal)
  const { options, targetState } = asked.value
  const state = `state ${targetState.slice(0, 20) || 'not given'}`
  context.noteChange?.(state)
  if (options.length === 0) {
    if (stored === undefined) return errorAnswer(409, 'unit does not exist and options field empty')
    return retarget(context, request, name, asked.value)
  }
  const content = checkContent(name, options)
  if (!content.ok) return refused(content.error)
  if (stored?.units.get(name)?.hash === content.value.hash) return retarget(context, request, name, asked.value)
  context.noteChange?.(`${state}; content ${content.value.hash}`)
  const refusal = await guardContent(guard, context.registry, name, content.value.hash)
  if (refusal !== undefined) return refusal
  return store(context, request, asked.value, content.value, stored !== undefined)
}

/** Whoever may only run units may still make and remove instances of a template that is in the cluster. */
async function guardContent(
  guard: Guard,
  registry: Registry,
  name: string,
  hash: string | undefined,
): Promise<HttpResponse | undefined> {
  const refusal = guard({ action: 'submit', unit: name })
  const { isInstance = false, template = '' } = parseFleetName(name) ?? {}
  if (refusal === undefined || !isInstance || hash === undefined) return refusal
  const original = (await registry.readUnit(template))?.units.get(template)
  return original?.hash === hash ? guard({ action: 'run', unit: name }) : refusal
}

async function retarget(
  { registry }: ApiContext,
  request: HttpRequest,
  name: string,
  { targetState: text }: UnitRequest,
): Promise<HttpResponse> {
  if (text === '') return errorAnswer(409, 'must provide DesiredState to update existing unit')
  const targetState = checkTargetState(name, text)
  if (!targetState.ok) return refused(targetState.error)
  await registry.api.setTargetState(name, targetState.value, request.signal)
  return bareAnswer(204)
}

async function store(
  context: ApiContext,
  request: HttpRequest,
  { targetState: text }: UnitRequest,
  { warnings: said, ...content }: UnitContent & { readonly warnings: readonly string[] },
  isThere: boolean,
): Promise<HttpResponse> {
  const { name } = content
  const targetState = checkTargetState(name, text)
  if (!targetState.ok) return refused(targetState.error)
  const { registry } = context
  // Several writes that belong together: once begun they are finished, whether or not somebody still waits for the answer.
  if (isThere) await registry.api.replaceUnit(content, targetState.value)
  else await registry.api.createUnit(content, targetState.value)
  const warnings = [...said, ...(await cycleWarnings(context, request, name, content.text))]
  return bareAnswer(
    201,
    warnings.map((warning) => ['Warning', encodeWarning(warning)]),
  )
}

/** Units that wait for each other wait for ever. Each of them may be right by itself, so this is said, not refused. */
async function cycleWarnings(
  { readView }: ApiContext,
  request: HttpRequest,
  name: string,
  text: string,
): Promise<readonly string[]> {
  if (!text.includes('MachineOf')) return []
  const view = await readView(1, request.signal)
  const unit = view.units.get(name)
  if (unit === undefined || unit.requirements.machineOf.length === 0) return []
  return findMachineOfCycles(clusterStateOf(view).units)
    .filter((cycle) => cycle.includes(name))
    .map((cycle) => `MachineOf goes round in a circle, no machine can run these units: ${cycle.join(' -> ')}`)
}

/** Why a unit is where it is, or nowhere: the verdict on every machine, worked out now. */
export async function explain(context: ApiContext, request: HttpRequest, name: string): Promise<HttpResponse> {
  const view = await context.readView(1, request.signal)
  const bad = view.unreadableUnits.get(name)
  if (bad !== undefined) {
    const lines = [`${name}: cannot be used, ${bad.problem}`, 'submit it again, or destroy it']
    const explanation = { unit: name, situation: 'unreadable', summary: lines, lines, machines: [] }
    return jsonAnswer(encodeExplanation(explanation))
  }
  if (!view.units.has(name)) return noSuchUnit()
  const held = standingBrake(view)?.lostMachines.filter((id) => !view.machines.has(id)) ?? []
  const told = explanationOf(explainUnit(clusterStateOf(view, held), name, { policy: context.policy }))
  const remarks = [...brakeLines(view, name), ...atMostOneLines(view, name)]
  const summary = [...told.summary, ...remarks]
  const lines = [...told.lines, ...remarks, ...stateLines(view, name)]
  return jsonAnswer(encodeExplanation({ ...told, summary, lines }))
}

/** That the unit would move, if the brake did not hold it. */
function brakeLines(view: ClusterView, name: string): readonly string[] {
  const brake = standingBrake(view)
  const machine = view.units.get(name)?.machine
  if (brake === undefined || machine === undefined || !brake.lostMachines.includes(machine)) return []
  return [`the brake holds: ${brakeText(brake)}`]
}

function atMostOneLines({ units }: ClusterView, name: string): readonly string[] {
  const rules = readAtMostOne(name, units.get(name)?.options ?? [])
  if (rules === undefined) return []
  return [`AtMostOne=true: a machine that loses the cluster stops it, and kills it ${rules.graceMs / 1000} s later`]
}

/** What machines say that have the unit, when that is not what one would wish; each line begins with the machine. */
const stateLines = (view: ClusterView, name: string): readonly string[] =>
  statesOf(view, name).flatMap((state) => troubleLines(name, state).map((line) => `${state.machine}: ${line}`))

function troubleLines(unit: string, { loadState, activeState, subState, report }: UnitState): readonly string[] {
  const { reason, hasEnded = false } = report ?? {}
  const isWrong = reason !== undefined || loadState !== 'loaded' || activeState === 'failed'
  return [
    ...(isWrong ? [reason?.text ?? `systemd says load=${loadState} active=${activeState} sub=${subState}`] : []),
    ...(reason?.line === undefined ? [] : [reason.line]),
    ...(reason?.log ?? []).map((line) => `it said: ${line}`),
    ...(reason?.hint === undefined ? [] : [reason.hint]),
    ...(hasEnded
      ? [`it has ended by itself, and does not run again when it moves; "fleetctl start ${unit}" runs it again`]
      : []),
  ]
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

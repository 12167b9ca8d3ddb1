/** Finds the machines that have the logs of a unit, a template, a pattern or an application. */
import type { EventFact, LogStreamQuery } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout'
import { checkUnitName, matchGlob, parseFleetName, withDefaultServiceSuffix } from '@cluster/unit-file/internal'
import type { ClusterView } from '../registry/cluster-view.ts'
import { forEachYielding, runYielding } from '../yielding.ts'
import type { ApiContext } from './context.ts'

type Places = Map<string, Set<string>>
type Selection = Pick<LogStreamQuery, 'unit' | 'application' | 'machineId'>

const placementKinds: readonly EventFact['kind'][] = ['placed', 'moved', 'unloaded', 'destroyed']

/** The unit that a query names, unless it may stand for several. */
export const singleUnitOf = ({ unit }: Selection): string | undefined =>
  unit !== undefined && checkUnitName(unit).ok && parseFleetName(unit)?.isTemplate !== true ? unit : undefined

function selects({ unit: wanted, application }: Selection, unit: string, owner: string | undefined): boolean {
  if (wanted === undefined) return owner === application
  if (!/[*?[]/.test(wanted)) return wanted === unit || wanted === groupOf(unit)
  // Unit names contain backslashes, so these do not escape. `web-?` also matches `web-1.service`.
  const pattern = wanted.replaceAll('\\', '\\\\')
  return matchGlob(pattern, unit) || matchGlob(withDefaultServiceSuffix(pattern), unit)
}

function addPlaces(places: Places, query: Selection, unit: string, machines: readonly (string | undefined)[]): void {
  if (parseFleetName(unit)?.isTemplate === true) return
  for (const machine of query.machineId === undefined ? machines : [query.machineId])
    if (machine !== undefined) getOrCreate(places, machine, () => new Set()).add(unit)
}

/** Where these units are now, as far as the query selects them. With `machineId`, that machine stands for all. */
export async function findCurrentPlaces(view: ClusterView, query: Selection, units: Iterable<string>): Promise<Places> {
  const places: Places = new Map()
  const add = (name: string): void => {
    const unit = view.units.get(name)
    if (unit === undefined || !selects(query, name, view.records.owner.get(name))) return
    // Any agent can report a state, so that counts only for a unit that has no placement.
    addPlaces(
      places,
      query,
      name,
      unit.machine === undefined ? [...(view.states.get(name)?.keys() ?? [])] : [unit.machine],
    )
  }
  await runYielding(forEachYielding(units, 64, add))
  return places
}

/**
 * Where the selected units are now, and where they have ever been by the event log. Only units of the cluster are found,
 * so the logs of a machine's own services stay closed.
 */
export async function findPlaces(context: ApiContext, query: Selection, signal: AbortSignal) {
  const { registry, agent } = context
  const single = singleUnitOf(query)
  const view = await (single === undefined ? context.readView(1, signal) : registry.readUnit(single, signal))
  const current: Places = view ? await findCurrentPlaces(view, query, view.units.keys()) : new Map()
  const all: Places = new Map([...current].map(([machine, units]) => [machine, new Set(units)]))
  for (const unit of new Set([...current.values()].flatMap((units) => [...units])))
    addPlaces(all, query, unit, [view?.units.get(unit)?.cameFrom])
  // An agent may not read the event log.
  const logs =
    agent !== undefined
      ? []
      : single === undefined
        ? await registry.eventLog.readAll(signal)
        : [await registry.eventLog.read({ subjectKind: 'unit', subject: single }, signal)]
  const addPast = (log: (typeof logs)[number]): void => {
    if (log?.subjectKind !== 'unit' || !selects(query, log.subject, log.application)) return
    // The events of runs come from states, which any agent can report. They count only for a unit that was never placed.
    const placements = log.events.filter(({ fact, machineId }) => machineId && placementKinds.includes(fact.kind))
    const isPlaced = placements.length > 0 || view?.units.get(log.subject)?.machine !== undefined
    const machines = (isPlaced ? placements : log.events).flatMap(({ fact, machineId }) =>
      fact.kind === 'moved' ? [fact.from, fact.to] : (machineId ?? []),
    )
    if (machines.length > 0) addPlaces(all, query, log.subject, machines)
  }
  await runYielding(forEachYielding(logs, 64, addPast), signal)
  return { current, all }
}

/**
 * Decides what the engine stores about the data of units: the home of a sticky unit, and for any other unit with data the
 * machines on which it has been. Both outlive the unit. Pure.
 */
import type { EngineTask, Unit } from '@cluster/scheduler'
import { ownHomeOf } from '@cluster/scheduler/internal'
import type { ClusterView, RegistryUnit } from '../../registry/cluster-view.ts'
import type { DataLocations, DataRecordWrite } from '../../registry/placement-codecs.ts'
import { placementFactsOf } from '../../registry/view-constraints.ts'
import { companionsOf } from './placement-queries.ts'

/** How many machines are remembered for one unit. */
const locationsMax = 10
/** How many destroyed units keep their data locations. Homes are never dropped. */
const destroyedUnitsMax = 1000

/**
 * The writes that bring the records up to date with the units' texts and machines.
 * @param withSettings the names of all units that have placement settings
 */
export function planDataRecords(
  view: ClusterView,
  withSettings: Iterable<string>,
  nowMs: number,
): readonly DataRecordWrite[] {
  const { units, unreadableUnits, records } = view
  const writes: DataRecordWrite[] = []
  const destroyed: (readonly [string, DataLocations])[] = []
  for (const name of new Set([...withSettings, ...records.dataLocations.keys()])) {
    const [unit, home, before] = [units.get(name), records.home.get(name), records.dataLocations.get(name)]
    if (unit === undefined) {
      if (before !== undefined && !unreadableUnits.has(name)) destroyed.push([name, before])
      continue
    }
    const sticky = unit.requirements.global ? undefined : unit.settings?.sticky
    const wanted = sticky === false ? undefined : sticky ? (home ?? unit.machine) : home
    if (wanted !== home) writes.push({ key: 'home', unit: name, before: home, after: wanted })
    const isTracked = unit.settings?.keepsData && !unit.requirements.global && sticky !== false && wanted === undefined
    const after = isTracked ? nextLocations(view, unit, before, nowMs) : undefined
    if (after !== before) writes.push({ key: 'dataLocations', unit: name, before, after })
  }
  const expired = destroyed.sort(([, one], [, other]) => other.sinceMs - one.sinceMs).slice(destroyedUnitsMax)
  return [
    ...writes,
    ...expired.map(([unit, before]) => ({ key: 'dataLocations' as const, unit, before, after: undefined })),
  ]
}

function nextLocations(
  view: ClusterView,
  { name, machine }: RegistryUnit,
  before: DataLocations | undefined,
  nowMs: number,
) {
  if (machine === undefined) return before
  const { machines = [], leaving } = before ?? {}
  if (before !== undefined && machines.at(-1) === machine) {
    return leaving === undefined || isMoveUnderWay(view, leaving) ? before : { ...before, leaving: undefined }
  }
  // A machine that has refused the unit has none of its data.
  const refusing = view.records.refusals.get(name)?.machines ?? []
  const earlier = leaving === undefined ? machines.filter((id) => id !== machine && !refusing.includes(id)) : []
  return { machines: [...earlier.slice(0, locationsMax - 1), machine], sinceMs: Math.floor(nowMs) }
}

const isMoveUnderWay = ({ records }: ClusterView, from: string): boolean =>
  [...records.stepRequest.values(), ...[...records.steps.values()].flatMap(({ steps }) => steps)].some(
    ({ kind, machine }) => kind === 'move' && machine === from,
  )

/**
 * The homes that must be stored before a task is carried out: the first home of a sticky unit, or the new homes of a unit
 * and its companions at a move that leaves their data behind.
 * @param unit the task's unit, with its constraints
 */
export function homesBeforeTask(
  view: ClusterView,
  { kind, machine: after }: EngineTask,
  unit: Unit | undefined,
): readonly DataRecordWrite[] {
  if (kind !== 'schedule' || unit === undefined) return []
  const { name, settings, constraints } = unit
  const write = (unit: string) => ({ key: 'home' as const, unit, before: view.records.home.get(unit), after })
  if (constraints?.home === undefined || constraints.move?.to !== after) {
    return settings?.sticky && !view.records.home.has(name) ? [write(name)] : []
  }
  return unitsWithOwnHome(view, name)
    .map(write)
    .filter(({ before }) => before !== after)
}

/** Those of a unit and its companions that have a home of their own, or get one when they are placed. */
export function unitsWithOwnHome(view: ClusterView, name: string): readonly string[] {
  const facts = placementFactsOf(view)
  return [name, ...companionsOf(view, name)].filter((each) => {
    const unit = view.units.get(each)
    return unit === undefined ? facts.homes.has(each) : unit.settings?.sticky || ownHomeOf(unit, facts) !== undefined
  })
}

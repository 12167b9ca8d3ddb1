/** Orders the groups of an update between which data or a job changes hands, so that two units never do the same work. */

import { isPathWithin, SetMultimap } from '@cluster/prelude'
import { dataOverlaps } from '@cluster/scheduler/internal'
import { describeUnit, triggeredUnitName } from '@cluster/unit-file/internal'
import { createPredecessorFinder } from '../renames.ts'
import { groupOf } from '../steps.ts'
import type { NamedOptions } from './group-order.ts'
import type { GroupProgress } from './group-progress.ts'
import { ownedNames, type StoredUnit, storedUnits, type UnitText } from './observation.ts'
import type { Round } from './round.ts'

/** What a group waits for before it gets its goal, by that group. */
type Handovers = {
  /** The units that leave, and still hold its data or its port, or have yet to finish a job. They are unloaded first. */
  readonly predecessors: SetMultimap<string, StoredUnit>
  /** The groups that stay, and give up data that it takes. They are updated first. */
  readonly givers: SetMultimap<string, string>
}

/** The handovers that are not over. @param leaving the groups that the update removes */
export function findHandovers(
  round: Round,
  application: string,
  groups: readonly GroupProgress[],
  leaving: readonly string[],
): Handovers {
  const { cluster } = round
  const handovers: Handovers = { predecessors: new SetMultimap(), givers: new SetMultimap() }
  const active = leaving
    .flatMap((group) => storedUnits(cluster, ownedNames(cluster, application, group)))
    .filter(({ name, targetState }) => targetState !== 'inactive' || cluster.isLoaded(name))
  const takers = groups.flatMap((group) => takersOf(round, group))
  const givenUp = takers.flatMap((unit) => dataGivenUp(unit).map((data) => ({ data, group: groupOf(unit.name) })))
  if (active.length + givenUp.length === 0) return handovers

  const findPredecessors = createPredecessorFinder(active)
  // Nothing tells a renamed job from a new one, and the update waits for the jobs that it removes in any case.
  const jobs = active.filter((unit) => isUserJob(unit) && isUnfinished(round, unit))
  /** A service that a socket starts is only loaded, so the socket waits in its place. */
  const activatedBy = (socket: NamedOptions): readonly NamedOptions[] =>
    serviceOfSocket(socket).flatMap((name) =>
      groups.flatMap(({ goal }) => goal?.instances.get(name) ?? []).map(({ options }) => ({ name, options })),
    )
  const predecessorsOf = (unit: Taker): readonly StoredUnit[] => {
    const holders = new Set([
      ...findPredecessors(unit, unit.running),
      ...activatedBy(unit).flatMap((each) => findPredecessors(each)),
    ])
    // A socket would start its service again.
    const holding = active.filter((each) => [each.name, ...serviceOfSocket(each)].some((name) => holders.has(name)))
    return [...holding, ...(isUserJob(unit) ? jobs : [])]
  }
  const giversOf = (unit: Taker): readonly string[] => {
    const taken = dataTaken(unit)
    const overlapping = givenUp.filter(({ data }) => taken.some((key) => dataOverlaps(key, data)))
    return overlapping.map(({ group }) => group).filter((group) => group !== groupOf(unit.name))
  }
  for (const unit of takers) {
    for (const each of predecessorsOf(unit)) handovers.predecessors.add(groupOf(unit.name), each)
    for (const each of giversOf(unit)) handovers.givers.add(groupOf(unit.name), each)
  }
  return handovers
}

/** A unit with the text that it has yet to run. `running`: the unit as it is launched now. */
type Taker = UnitText & { readonly name: string; readonly running: StoredUnit | undefined }

function takersOf({ cluster }: Round, { goal }: GroupProgress): readonly Taker[] {
  if (goal?.targetState !== 'launched') return []
  return Array.from(goal.instances, ([name, text]) => {
    const stored = cluster.unit(name)
    return { ...text, name, running: stored?.targetState === 'launched' ? stored : undefined }
  }).filter(({ hash, running }) => running?.hash !== hash)
}

function dataGivenUp(unit: Taker): readonly string[] {
  const { sticky, dataKeys = [] } = { ...unit.running?.settings }
  return sticky ? dataKeys.filter((data) => !describeUnit(unit).data.keys.some((key) => isPathWithin(data, key))) : []
}

const dataTaken = (unit: Taker): readonly string[] =>
  describeUnit(unit).data.keys.filter((key) => !unit.running?.settings?.dataKeys?.some((had) => isPathWithin(key, had)))

/** The oneshots that create a volume, a network or an image do not count. */
const isUserJob = (text: UnitText): boolean => describeUnit(text).role === 'job'

/** Whether a job runs, is about to, or is being stopped. One that has ended stays, or a rollback would run it again. */
function isUnfinished({ cluster }: Round, unit: StoredUnit): boolean {
  if (unit.targetState !== 'launched') return unit.targetState === 'inactive'
  const runs = [...cluster.machinesOf(unit)].flatMap((machine) => cluster.run(unit.name, machine) ?? [])
  if (runs.some(({ isExecuting }) => isExecuting)) return true
  // A job that has not begun is unloaded at once, and its followers would lose their machine.
  const follows = (other: string) => cluster.unit(other)?.requirements.machineOf.includes(unit.name)
  const isDue = runs.some(({ status, isPaused }) => !isPaused && (status === 'unready' || status === 'held'))
  return isDue && !cluster.companionsOf(unit.name).some(follows)
}

const serviceOfSocket = ({ name, options }: NamedOptions): readonly string[] =>
  name.endsWith('.socket') ? [triggeredUnitName(name, options)].filter((service) => service !== undefined) : []

/** Orders the groups of an update between which data or a job changes hands, so that two units never do the same work. */

import { isPathWithin } from '@cluster/prelude'
import { dataOverlaps } from '@cluster/scheduler/internal'
import { describeUnit, triggeredUnitName } from '@cluster/unit-file/internal'
import { createPredecessorFinder } from '../renames.ts'
import { groupOf } from '../steps.ts'
import type { NamedOptions } from './group-order.ts'
import type { GroupProgress } from './group-progress.ts'
import type { StoredUnit, UnitText } from './observation.ts'
import type { Round } from './round.ts'

/** What a group waits for before it gets its goal. */
export type Handover = {
  /** The units that leave, and still hold its data or its port, or have yet to finish a job. They are unloaded first. */
  readonly predecessors: readonly StoredUnit[]
  /** The groups that stay, and give up data that it takes. They are updated first. */
  readonly givers: readonly string[]
}

/** The handovers that are not over, by the group that takes. @param leaving the groups that the update removes */
export function findHandovers(
  round: Round,
  application: string,
  groups: readonly GroupProgress[],
  leaving: readonly string[],
): ReadonlyMap<string, Handover> {
  const { cluster } = round
  const active = (groups.length === 0 ? [] : leaving)
    .flatMap((group) => [...cluster.unitsOf(group)].filter((name) => cluster.owner(name) === application))
    .flatMap((name) => cluster.unit(name) ?? [])
    .filter(({ name, targetState }) => targetState !== 'inactive' || cluster.isLoaded(name))
  const wanted = groups.flatMap(({ goal }) =>
    [...(goal?.targetState === 'launched' ? goal.instances : [])].map(([name, text]) => {
      const stored = cluster.unit(name)
      return { ...text, name, running: stored?.targetState === 'launched' ? stored : undefined }
    }),
  )
  const changed = wanted.filter(({ hash, running }) => running?.hash !== hash)
  const givenUp = changed.flatMap(({ name, options, running }) => {
    const had = (running?.settings?.sticky && running.settings.dataKeys) || []
    const kept = had.length === 0 ? [] : describeUnit({ name, options }).data.keys
    return had
      .filter((data) => !kept.some((key) => isPathWithin(data, key)))
      .map((data) => ({ data, group: groupOf(name) }))
  })
  const predecessorsOf = createPredecessorFinder(active)
  // Nothing tells a renamed job from a new one, and the update waits for the jobs that it removes in any case.
  const jobs = active.filter((unit) => isUserJob(unit) && isUnfinished(round, unit))
  /** A service that a socket starts is only loaded, so the socket waits in its place. */
  const activatedBy = (socket: NamedOptions): readonly NamedOptions[] => {
    const name = serviceOfSocket(socket) ?? ''
    return groups.flatMap(({ goal }) => goal?.instances.get(name) ?? []).map(({ options }) => ({ name, options }))
  }
  const handovers = new Map<string, Handover>()
  for (const unit of active.length + givenUp.length === 0 ? [] : changed) {
    const group = groupOf(unit.name)
    const taken = describeUnit(unit).data.keys.filter(
      (key) => !unit.running?.settings?.dataKeys?.some((had) => isPathWithin(key, had)),
    )
    const before = handovers.get(group)
    const holders = [
      ...predecessorsOf(unit, unit.running),
      ...activatedBy(unit).flatMap((each) => predecessorsOf(each)),
    ]
    handovers.set(group, {
      predecessors: [
        ...(before?.predecessors ?? []),
        // A socket would start its service again.
        ...active.filter((each) => holders.includes(each.name) || holders.includes(serviceOfSocket(each) ?? '')),
        ...(isUserJob(unit) ? jobs : []),
      ],
      givers: [
        ...(before?.givers ?? []),
        ...givenUp.flatMap((each) =>
          each.group !== group && taken.some((key) => dataOverlaps(key, each.data)) ? each.group : [],
        ),
      ],
    })
  }
  return handovers
}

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

const serviceOfSocket = ({ name, options }: NamedOptions): string | undefined =>
  name.endsWith('.socket') ? triggeredUnitName(name, options) : undefined

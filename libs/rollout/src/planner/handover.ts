/** Orders the groups of an update between which data changes hands, so that it never has two writers. */
import { findDataKeys } from '@cluster/unit-file/internal'
import { createPredecessorFinder } from '../renames.ts'
import { groupOf } from '../steps.ts'
import type { GroupProgress } from './group-progress.ts'
import type { StoredUnit } from './observation.ts'
import type { Round } from './round.ts'

/** What a group waits for before it gets its goal. */
export type Handover = {
  /** The units that leave, and still hold its data or its port. They are unloaded first. */
  readonly predecessors: readonly StoredUnit[]
  /** The groups that stay, and give up data that it takes. They are updated first. */
  readonly givers: readonly string[]
}

/** The handovers that are not over, by the group that takes. @param leaving the groups that the update removes */
export function findHandovers(
  { cluster }: Round,
  application: string,
  groups: readonly GroupProgress[],
  leaving: readonly string[],
): ReadonlyMap<string, Handover> {
  const active = (groups.length === 0 ? [] : leaving)
    .flatMap((group) => [...cluster.unitsOf(group)].filter((name) => cluster.owner(name) === application))
    .flatMap((name) => cluster.unit(name) ?? [])
    .filter(({ name, targetState }) => targetState !== 'inactive' || cluster.isLoaded(name))
  const wanted = groups.flatMap(({ goal }) =>
    [...(goal?.targetState === 'launched' ? goal.instances : [])].map(([name, { hash, options }]) => {
      const stored = cluster.unit(name)
      return { name, hash, options, running: stored?.targetState === 'launched' ? stored : undefined }
    }),
  )
  const changed = wanted.filter(({ hash, running }) => running?.hash !== hash)
  const givenUp = changed.flatMap(({ name, options, running }) => {
    const had = (running?.settings?.sticky && running.settings.dataKeys) || []
    const kept = had.length === 0 ? [] : findDataKeys(name, options)
    return had.filter((data) => !kept.includes(data)).map((data) => ({ data, group: groupOf(name) }))
  })
  const predecessorsOf = createPredecessorFinder(active)
  const handovers = new Map<string, Handover>()
  for (const unit of active.length + givenUp.length === 0 ? [] : changed) {
    const group = groupOf(unit.name)
    const taken = findDataKeys(unit.name, unit.options).filter(
      (key) => !unit.running?.settings?.dataKeys?.includes(key),
    )
    const before = handovers.get(group)
    handovers.set(group, {
      predecessors: [
        ...(before?.predecessors ?? []),
        ...predecessorsOf(unit, unit.running).flatMap((name) => cluster.unit(name) ?? []),
      ],
      givers: [
        ...(before?.givers ?? []),
        ...givenUp.flatMap((each) => (each.group !== group && taken.includes(each.data) ? each.group : [])),
      ],
    })
  }
  return handovers
}

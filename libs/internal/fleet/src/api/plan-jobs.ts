/** Names the running oneshots for which an update will wait, so that the operator knows before the commit. Pure. */
import type { GroupPlan, Plan } from '@cluster/rollout'
import type { ClusterView } from '../registry/cluster-view.ts'
import { jobQueriesOf } from '../registry/job-queries.ts'

/** The plan with the `jobs` of each group. */
export function withRunningJobs(plan: Plan, view: ClusterView, isForced = false): Plan {
  const { runsStoppedWith, withDependents } = jobQueriesOf(view)
  const groups = plan.groups.map((group): GroupPlan => {
    const runs = runsStoppedWith(withDependents(unitsStoppedBy(group, view)))
    const units = [...new Set(runs.map(({ unit }) => unit))]
    return units.length === 0 ? group : { ...group, jobs: { units, areEnded: isForced } }
  })
  return { ...plan, groups }
}

/** The instances that the plan stops, and the units that lose their machine with those that it removes. */
function unitsStoppedBy({ instances }: GroupPlan, { units }: ClusterView): readonly string[] {
  const removed = new Set(instances.filter(({ change }) => change === 'remove').map(({ unit }) => unit))
  const followers = [...(removed.size === 0 ? [] : units.values())].filter(({ requirements }) =>
    requirements.machineOf.some((other) => removed.has(other)),
  )
  const changed = instances.filter(({ unit, change, targetState }) => {
    // A job that is only loaded gets a new text without a restart.
    const isLaunched = units.get(unit)?.targetState === 'launched'
    return isLaunched && (['restart', 'reload', 'load'].includes(change) || targetState === 'loaded')
  })
  return [...removed, ...followers.map(({ name }) => name), ...changed.map(({ unit }) => unit)]
}

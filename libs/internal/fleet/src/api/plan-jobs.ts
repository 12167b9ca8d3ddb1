/** Names the running oneshots for which an update will wait, so that the operator knows before the commit. Pure. */
import { isExecuting } from '@cluster/fleet-api'
import type { GroupPlan, Plan } from '@cluster/rollout'
import { unitsThatRestart } from '@cluster/rollout'
import { type ClusterView, type RegistryUnit, unitStatesOnLiveMachines } from '../registry/cluster-view.ts'

/** The plan with the `jobs` of each group. */
export function withRunningJobs(plan: Plan, view: ClusterView, isForced = false): Plan {
  const running = [...view.units.values()].filter(
    ({ name, settings }) => settings?.isOneshot && unitStatesOnLiveMachines(view, name).some(isExecuting),
  )
  const groups = plan.groups.map((group): GroupPlan => {
    const units = running.filter((job) => stopsJob(group, job)).map(({ name }) => name)
    return units.length === 0 ? group : { ...group, jobs: { units, areEnded: isForced } }
  })
  return { ...plan, groups }
}

function stopsJob({ instances }: GroupPlan, job: RegistryUnit): boolean {
  const required = unitsThatRestart(job.name, job.options)
  return instances.some(({ unit, change, targetState }) => {
    if (change === 'remove') return [job.name, ...required, ...job.requirements.machineOf].includes(unit)
    // A job that is only loaded gets a new text without a restart.
    const isHit = unit === job.name ? job.targetState === 'launched' : required.includes(unit)
    return isHit && (change === 'restart' || change === 'reload' || targetState === 'loaded')
  })
}

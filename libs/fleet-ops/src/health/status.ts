/** The health of a whole cluster: counts, and the problems that need an operator's attention. */
import { isAborted, type OpsContext } from '../context.ts'
import { groupPlacementReasons } from '../explain/machine-reasons.ts'
import { pluralize } from '../text.ts'
import { assessCluster, type ClusterStatus } from './assess.ts'
import { readClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'

/** Ask fleetd why a unit is not scheduled for at most this many units, because each costs a request. */
export const explainedUnitsMax = 8

/** Reads the store's members, machines, units and certificates, and lists what is wrong. @throws FleetApiError */
export async function readClusterStatus(context: OpsContext): Promise<ClusterStatus> {
  const status = assessCluster(await readClusterFacts(context))
  const unscheduled = status.problems.filter(({ kind, reasons }) => kind === 'waiting' && reasons !== undefined)
  const explained = new Set(unscheduled.slice(0, explainedUnitsMax))
  const problems = status.problems.map((problem) => (explained.has(problem) ? explain(context, problem) : problem))
  return { ...status, problems: await Promise.all(problems) }
}

/** Adds the scheduler's reasons. Without them the problem is still reported, so a failed request is no error. */
async function explain({ fleet, signal }: OpsContext, problem: ClusterProblem): Promise<ClusterProblem> {
  const answer = await fleet.why(problem.about ?? '', {}, signal).catch((error: unknown) => {
    if (isAborted(error)) throw error
  })
  if (typeof answer !== 'object') return problem
  const reasons = groupPlacementReasons(answer.machines).map(
    ({ reasons }) => `${pluralize(reasons.length, 'machine')}: ${reasons[0].text}`,
  )
  return { ...problem, message: answer.lines[0] ?? problem.message, reasons }
}

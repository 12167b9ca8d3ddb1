/** The health of a whole cluster: counts, and the problems that need an operator's attention. */

import type { FleetUnitState } from '@cluster/fleet-api'
import { isMachineUp, machinesById } from '../cluster/machine-label.ts'
import { readKnownMachines } from '../cluster/read-snapshot.ts'
import { defaultRebalanceMoves } from '../cluster/rebalance.ts'
import { type OpsContext, unlessFailed } from '../context.ts'
import { describeReasonGroup, groupPlacementReasons } from '../explain/machine-reasons.ts'
import { joinTruncated } from '../text.ts'
import { assessCluster, type ClusterStatus } from './assess.ts'
import { readClusterFacts } from './facts.ts'
import { findUnderusedMachines } from './load-checks.ts'
import type { ClusterProblem } from './problem.ts'
import { classifyUnits, type UnitHealth } from './unit-health.ts'

/** Ask fleetd why a unit is not scheduled for at most this many units, because each costs a request. */
export const explainedUnitsMax = 8

/** Reads the store's members, machines, units and certificates, and lists what is wrong. @throws FleetApiError */
export async function readClusterStatus(context: OpsContext): Promise<ClusterStatus> {
  const facts = await readClusterFacts(context)
  const status = assessCluster(facts)
  const unscheduled = status.problems.filter(({ code }) => code === 'unplaced')
  const explained = new Set(unscheduled.slice(0, explainedUnitsMax))
  const problems = status.problems.map((problem) => (explained.has(problem) ? explain(context, problem) : problem))
  const [explainedProblems, hints] = await Promise.all([
    Promise.all(problems),
    rebalanceHints(context, 'units' in facts ? findUnderusedMachines(facts) : []),
  ])
  const notes = status.kind === 'available' ? { notes: [...status.notes, ...hints] } : {}
  return { ...status, ...notes, problems: explainedProblems }
}

/** The status of every unit on every machine, as `readClusterStatus` counts them. @throws FleetApiError */
export async function readUnitStatuses(
  { fleet, signal }: OpsContext,
  knownStates?: readonly FleetUnitState[],
): Promise<readonly UnitHealth[]> {
  const [units, states, known, anomalies] = await Promise.all([
    fleet.listUnits(signal),
    knownStates ?? fleet.listStates({}, signal),
    readKnownMachines({ fleet, signal }),
    fleet.anomalies(signal),
  ])
  return classifyUnits({ units, states, machines: machinesById([...known.values()].filter(isMachineUp)), anomalies })
}

/** Suggests a rebalance only if it would give these machines a unit. It is only a hint, so a failed request is no error. */
async function rebalanceHints({ fleet, signal }: OpsContext, underused: readonly string[]): Promise<readonly string[]> {
  if (underused.length === 0) return []
  const plan = await unlessFailed(fleet.planRebalance({ maxMoves: defaultRebalanceMoves }, signal))
  const filled = underused.filter((id) => plan?.moves.some(({ to }) => to === id))
  if (filled.length === 0) return []
  const subject = `${joinTruncated(filled, 3)} ${filled.length === 1 ? 'has' : 'have'}`
  return [`${subject} few units, and units do not move back by themselves; to even out the load: fleetctl rebalance`]
}

/** Adds the scheduler's reasons. Without them the problem is still reported, so a failed request is no error. */
async function explain({ fleet, signal }: OpsContext, problem: ClusterProblem): Promise<ClusterProblem> {
  const answer = await unlessFailed(fleet.why(problem.about ?? '', {}, signal))
  if (typeof answer !== 'object') return problem
  const reasons = groupPlacementReasons(answer.machines).map(describeReasonGroup)
  return { ...problem, message: answer.lines[0] ?? problem.message, reasons }
}

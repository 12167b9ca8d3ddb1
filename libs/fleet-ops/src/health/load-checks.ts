/** The checks of how full machines are. Pure. */

import { fleetRankOnly } from '@cluster/scheduler'
import { findExceededLimits, findExcesses } from '@cluster/scheduler/internal'
import { toFleetSnapshot } from '../cluster/cluster-snapshot.ts'
import { stepWaitsOf } from '../cluster/step-progress.ts'
import { findOpenRebalanceMoves } from '../effects/rebalance.ts'
import { pluralize } from '../text.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { machineProblem } from './problem-text.ts'

/** Machines whose units need more than they have. Nothing is evicted for that. CPU only ranks, so it is never too little. */
export const overcommitProblems = ({ knownMachines }: ClusterFacts): readonly ClusterProblem[] =>
  knownMachines.flatMap(({ id, capacity, allocated }): readonly ClusterProblem[] => {
    const excesses = capacity === undefined ? [] : findExcesses(capacity, allocated, fleetRankOnly)
    const isOnlyMachine = knownMachines.length === 1
    return excesses.length === 0 ? [] : [machineProblem({ code: 'overcommitted', about: id, excesses, isOnlyMachine })]
  })

/** Machines with an instance above its `MaxPer=`, after a change of a label or a limit. Nothing is evicted for that. */
export function limitProblems({ units, knownMachines }: ClusterFacts): readonly ClusterProblem[] {
  if (!units.some(({ options }) => options.some(({ name }) => name === 'MaxPer'))) return []
  const exceeded = findExceededLimits(toFleetSnapshot(units, knownMachines).state)
  const byMachine = new Map(exceeded.toReversed().map((each) => [each.machine, each]))
  return Array.from(byMachine.values(), ({ machine, unit, reached }) =>
    machineProblem({ code: 'over-limit', about: machine, unit, reached }),
  ).reverse()
}

/** A note on the rebalance that is under way, if there is one. */
export function rebalanceNotes({ steps }: ClusterFacts): readonly string[] {
  const units = steps === undefined ? [] : findOpenRebalanceMoves(steps).map(({ unit }) => unit)
  if (steps === undefined || units.length === 0) return []
  const waits = stepWaitsOf(steps, units).map((wait) => `; waiting for ${wait}`)
  return [
    `a rebalance has ${pluralize(units.length, 'move')} left${waits.join('')}; to end it: fleetctl rebalance --cancel`,
  ]
}

/**
 * The machines with at most half as many units as the average one, as after they have joined or returned. Global units do
 * not count. Empty while steps are under way, because these change the numbers.
 */
export function findUnderusedMachines({ knownMachines, units, steps }: ClusterFacts): readonly string[] {
  if (steps === undefined || steps.requests.length > 0 || steps.groups.some((group) => group.steps.length > 0))
    return []
  const counts = new Map(knownMachines.flatMap(({ id, state }) => (state === 'up' ? [[id, 0]] : [])))
  let [sum, most] = [0, 0]
  for (const { machineId = '' } of units) {
    const count = counts.get(machineId)
    if (count === undefined) continue
    counts.set(machineId, count + 1)
    sum++
    most = Math.max(most, count + 1)
  }
  return [...counts].flatMap(([id, count]) => (2 * count * counts.size <= sum && most - count >= 2 ? id : []))
}

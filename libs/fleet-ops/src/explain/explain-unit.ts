/** Answers `why` for a unit name. Explains the stored unit or, if there is none, the local file as if started. */

import { err, ok, type Result } from '@cluster/prelude'
import { groupOf } from '@cluster/rollout'
import type { FleetSnapshot } from '../cluster/cluster-snapshot.ts'
import { readSnapshot } from '../cluster/read-snapshot.ts'
import type { OpsContext } from '../context.ts'
import { readUnitFiles, type UnitFileReader } from '../files/read-unit-files.ts'
import type { UnitArgument } from '../files/unit-argument.ts'
import { chooseUnitSource } from '../files/unit-source.ts'
import { withUnitProblems } from '../health/application-checks.ts'
import { assessCluster } from '../health/assess.ts'
import { readClusterFacts } from '../health/facts.ts'
import type { ClusterProblem } from '../health/problem.ts'
import type { WorkInProgress } from '../health/transitions.ts'
import { classifyUnits, type UnitHealth } from '../health/unit-health.ts'
import { planSubmission, type SubmissionError } from '../units/submission.ts'
import { explainStoredUnit, type PlacementDiagnosis, predictUnitPlacement } from './why.ts'

/** A unit's placement, with all that the cluster's status says about it. */
export type UnitExplanation = PlacementDiagnosis & {
  /** One for each machine that has the unit or should have it, or one without a machine. */
  readonly statuses: readonly UnitHealth[]
  /** Its own problems, and that of its application. */
  readonly problems: readonly ClusterProblem[]
  readonly inProgress: readonly WorkInProgress[]
}

/**
 * Explains where a unit runs, or why it cannot be scheduled.
 *
 * @returns as the error, why the local file is invalid, or `not-found` if there is neither a unit nor a file
 * @throws FleetApiError
 */
export async function explainUnit(
  context: OpsContext,
  argument: UnitArgument,
  reader: UnitFileReader,
): Promise<
  Result<{ readonly answer: UnitExplanation; readonly snapshot: FleetSnapshot }, SubmissionError | 'not-found'>
> {
  const { fleet, signal } = context
  const { name } = argument
  const [explanation, snapshot, files] = await Promise.all([
    fleet.why(name, { allRules: true }, signal),
    readSnapshot(fleet, signal),
    readUnitFiles(reader, [argument]),
  ])
  const unit = snapshot.units.get(name)
  const health = await readHealthOf(context, name, snapshot)
  if (unit !== undefined && explanation !== 'no-such-unit') {
    const placement = explainStoredUnit(explanation, snapshot, chooseUnitSource(unit, argument, files))
    return ok({ snapshot, answer: { ...health, ...placement } })
  }
  // The list of units has neither an unreadable one, nor a destroyed one that still runs.
  if (health.statuses.length > 0) {
    const { situation = 'unknown', lines = [`${name} is not in the cluster`] } =
      typeof explanation === 'object' ? explanation : {}
    const source = chooseUnitSource({ name, options: [] }, argument, files)
    const placement = { unit: name, situation, lines, summary: lines, reasons: [], source }
    return ok({ snapshot, answer: { ...health, ...placement, isSubmitted: situation !== 'unknown' } })
  }
  const remote = snapshot.units
  const { outcome } = planSubmission({ verb: 'start', replace: false, units: [argument], remote, files })
  const [step] = outcome.ok ? outcome.value : []
  if (step !== undefined && step.kind !== 'keep') {
    const source = chooseUnitSource({ name, options: step.options }, argument, files)
    return ok({ snapshot, answer: { ...health, ...predictUnitPlacement(name, step.options, snapshot, source) } })
  }
  const hasFile = [...files.files.values()].some(({ kind }) => kind !== 'absent')
  return err(!outcome.ok && hasFile ? outcome.error : 'not-found')
}

/** Assesses the cluster as `status` does, so that `why` lacks none of its reasons. */
async function readHealthOf(context: OpsContext, name: string, snapshot: FleetSnapshot) {
  const facts = await readClusterFacts(context, { units: [...snapshot.units.values()], states: snapshot.states })
  const all = 'units' in facts ? classifyUnits(facts) : []
  const status = assessCluster(facts, { healths: () => all, snapshot: () => snapshot })
  const isOwn = (problem: ClusterProblem): boolean =>
    'application' in problem
      ? problem.application.groups.some((group) => group.name === groupOf(name))
      : problem.about === name
  return {
    statuses: all.filter((each) => each.name === name),
    problems: withUnitProblems(status.problems).filter(isOwn),
    inProgress: status.kind === 'available' ? status.inProgress.filter(({ about }) => about === name) : [],
  }
}

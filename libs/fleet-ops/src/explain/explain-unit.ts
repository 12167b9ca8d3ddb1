/** Answers `why` for a unit name. Explains the stored unit or, if there is none, the local file as if started. */

import { catchUnsupportedRoute } from '@cluster/fleet-api/browser'
import { err, ok, type Result } from '@cluster/prelude'
import { type FleetSnapshot, readSnapshot } from '../cluster/read-snapshot.ts'
import type { OpsContext } from '../context.ts'
import { readUnitFiles, type UnitFileReader } from '../files/read-unit-files.ts'
import type { UnitArgument } from '../files/unit-argument.ts'
import { chooseUnitSource } from '../files/unit-source.ts'
import { planSubmission, type SubmissionError } from '../units/submission.ts'
import { explainStoredUnit, type PlacementDiagnosis, predictUnitPlacement } from './why.ts'

/**
 * Explains where a unit runs, or why it cannot be scheduled.
 *
 * @returns as the error, why the local file is invalid, or `not-found` if there is neither a unit nor a file
 * @throws FleetApiError
 */
export async function explainUnit(
  { fleet, signal }: OpsContext,
  argument: UnitArgument,
  reader: UnitFileReader,
): Promise<
  Result<{ readonly answer: PlacementDiagnosis; readonly snapshot: FleetSnapshot }, SubmissionError | 'not-found'>
> {
  const { name } = argument
  const [explanation, snapshot, files] = await Promise.all([
    catchUnsupportedRoute(fleet.why(name, { allRules: true }, signal)),
    readSnapshot(fleet, signal),
    readUnitFiles(reader, [argument]),
  ])
  const unit = snapshot.units.get(name)
  if (unit !== undefined && explanation !== 'no-such-unit')
    return ok({
      snapshot,
      answer: explainStoredUnit(explanation, unit, snapshot, chooseUnitSource(unit, argument, files)),
    })
  const remote = snapshot.units
  const { outcome } = planSubmission({ verb: 'start', replace: false, units: [argument], remote, files })
  const [step] = outcome.ok ? outcome.value : []
  if (step !== undefined && step.kind !== 'keep') {
    const source = chooseUnitSource({ name, options: step.options }, argument, files)
    return ok({ snapshot, answer: predictUnitPlacement(name, step.options, snapshot, source) })
  }
  const hasFile = [...files.files.values()].some(({ kind }) => kind !== 'absent')
  return err(!outcome.ok && hasFile ? outcome.error : 'not-found')
}

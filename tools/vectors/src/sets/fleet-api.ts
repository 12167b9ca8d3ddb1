/** Scripts recorded from the API of fleet 1.0. Each is replayed against a new cluster. */
import { recordedFiles, textIn } from '../recorded-cases.ts'
import { playFleetScript } from '../replay/fleet-script.ts'
import type { VectorCase, VectorFolder, VectorSet } from '../vector-set.ts'
import { fleetDeviations } from './fleet-deviations.ts'

export const fleetApi: VectorSet = {
  name: 'fleet-api',
  cases: (folder) => fleetScriptCases(folder),
  notes: (folder) => deviationNotes(folder),
}

/** One case for each recorded script in the folder, except those for which `isLeftOut` is true. */
export function fleetScriptCases(
  folder: VectorFolder,
  deviations = fleetDeviations,
  isLeftOut: (name: string) => boolean = () => false,
): readonly VectorCase[] {
  return recordedFiles(folder, ['name', 'steps']).flatMap(({ file, cases }) =>
    cases
      .filter((recorded) => !isLeftOut(textIn(recorded, 'name')))
      .map((recorded) => ({
        name: `${file}: ${textIn(recorded, 'name')}`,
        run: () => playFleetScript(recorded, deviations),
      })),
  )
}

/** One note for each listed deviation that applies to this folder, with its reason. */
export function deviationNotes(folder: VectorFolder, deviations = fleetDeviations): readonly string[] {
  const names = [...recordedFiles(folder, ['name', 'steps']), ...recordedFiles(folder, ['phase', 'requests'])].flatMap(
    ({ cases }) => cases.map((recorded) => textIn(recorded, 'phase' in recorded ? 'phase' : 'name')),
  )
  return Object.entries(deviations).flatMap(([step, { because }]) =>
    names.some((name) => step === name || step.replace(/ \d+$/, '') === name) ? [`deviation ${step}: ${because}`] : [],
  )
}

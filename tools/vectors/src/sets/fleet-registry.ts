import { recordedFiles, textIn } from '../recorded-cases.ts'
import { unlistedDifferences } from '../replay/fleet-script.ts'
import { captureWritesByPhase, compareWrites, type WritesByPhase } from '../replay/fleet-writes.ts'
import type { VectorSet } from '../vector-set.ts'
import { deviationNotes, fleetScriptCases } from './fleet-api.ts'
import { fleetDeviations, ttlDeviations } from './fleet-deviations.ts'

/** The store contents of fleet 1.0: the keys after each action, and the writes of one daemon. */
export const fleetRegistry: VectorSet = {
  name: 'fleet-registry',
  cases: (folder) => {
    let phases: Promise<WritesByPhase> | undefined
    const writes = recordedFiles(folder, ['phase', 'requests']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({
        name: `${file}: ${textIn(recorded, 'phase')}`,
        run: async () => {
          phases ??= captureWritesByPhase()
          return unlistedDifferences(compareWrites(recorded, await phases), fleetDeviations[textIn(recorded, 'phase')])
        },
      })),
    )
    return [...fleetScriptCases(folder), ...writes]
  },
  notes: (folder) => [
    ...deviationNotes(folder),
    ...ttlDeviations.map(({ because }) => `deviation in all phases: ${because}`),
  ],
}

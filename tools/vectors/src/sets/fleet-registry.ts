import { recordedFiles, textIn } from '../recorded-cases.ts'
import { unknownOf } from '../replay/fleet-script.ts'
import { compareWrites, type Phases, playPhases } from '../replay/fleet-writes.ts'
import type { VectorSet } from '../vector-set.ts'
import { deviationNotes, scripts } from './fleet-api.ts'
import { fleetDeviations, lifetimeDeviations } from './fleet-deviations.ts'

/** The store contents of fleet 1.0: the keys after each action, and the writes of one daemon. */
export const fleetRegistry: VectorSet = {
  name: 'fleet-registry',
  cases: (folder) => {
    let phases: Promise<Phases> | undefined
    const writes = recordedFiles(folder, ['phase', 'requests']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({
        name: `${file}: ${textIn(recorded, 'phase')}`,
        run: async () => {
          phases ??= playPhases()
          return unknownOf(compareWrites(recorded, await phases), fleetDeviations[textIn(recorded, 'phase')])
        },
      })),
    )
    return [...scripts(folder), ...writes]
  },
  notes: (folder) => [
    ...deviationNotes(folder),
    ...lifetimeDeviations.map(({ because }) => `deviation in all phases: ${because}`),
  ],
}

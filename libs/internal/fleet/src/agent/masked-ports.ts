/** Masks secrets at the three ports through which the output of units enters fleetd, so that none of it reaches the store. */
import type { HealthProber, UnitManager } from '@cluster/unit-manager'
import { maskLogLine, selectPublishedLines, toPublishedLine } from '@cluster/unit-manager'
import { type ReadLog, withheldText } from '../remote-logs.ts'
import type { SecretSets } from './secret-sets.ts'

type Masking = Pick<SecretSets, 'masker'>

/** The log tails of failed units. */
export const withMaskedLines = (units: UnitManager, { masker }: Masking): Pick<UnitManager, 'lastLines'> => ({
  async lastLines(unit, invocationId) {
    const [lines, mask] = [await units.lastLines(unit, invocationId), await masker(unit)]
    return selectPublishedLines(lines.map((line) => toPublishedLine(line, mask)))
  },
})

/** The output of health checks. */
export const withMaskedFailures =
  (prober: HealthProber, { masker }: Masking): HealthProber =>
  async (probe, signal) => {
    const failure = await prober(probe, signal)
    return failure && toPublishedLine(failure, await masker(probe.unit))
  }

/** The logs that go through the store. Lines that cannot be masked are withheld whoever asks, because it keeps them. */
export const withMaskedMessages = (
  readLog: ReadLog,
  { masker, unmaskedUntilMs }: Masking & Pick<SecretSets, 'unmaskedUntilMs'>,
): ReadLog =>
  async function* (query) {
    for await (const entry of readLog(query)) {
      // The log of a slice has the lines of all units in it.
      const writer = query.unit.endsWith('.slice') ? entry.unit : query.unit
      const mask = await masker(writer)
      if (entry.timeMs < (await unmaskedUntilMs(writer))) yield { ...entry, message: withheldText, program: undefined }
      else yield { ...entry, message: maskLogLine(entry.message, mask), program: entry.program && mask(entry.program) }
    }
  }

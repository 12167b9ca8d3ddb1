/** Masks secrets at the two ports through which the output of units reaches the store. */
import type { HealthProber, UnitManager } from '@cluster/unit-manager'
import { selectPublishedLines, toPublishedLine } from '@cluster/unit-manager'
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

/** Masks secrets at the three ports through which the output of units enters fleetd, so that none of it reaches the store. */
import type { HealthProber, UnitManager } from '@cluster/unit-manager'
import type { ReadLog } from '../remote-logs.ts'
import type { SecretSets } from './secret-sets.ts'

type Masking = Pick<SecretSets, 'masker'>

/** The log tails of failed units. */
export const withMaskedLines = (units: UnitManager, { masker }: Masking): Pick<UnitManager, 'lastLines'> => ({
  lastLines: async (unit, invocationId) => (await units.lastLines(unit, invocationId)).map(await masker()),
})

/** The output of health checks. */
export const withMaskedFailures =
  (prober: HealthProber, { masker }: Masking): HealthProber =>
  async (probe, signal) => {
    const failure = await prober(probe, signal)
    return failure && (await masker())(failure)
  }

/** The logs that the API serves, and that other machines ask for. */
export const withMaskedMessages = (readLog: ReadLog, { masker }: Masking): ReadLog =>
  async function* (query) {
    const mask = await masker()
    for await (const entry of readLog(query)) yield { ...entry, message: mask(entry.message) }
  }

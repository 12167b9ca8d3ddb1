/**
 * `SecretOnly=`: a secret that is bound to metadata. A machine can claim any metadata in its configuration, so only the
 * metadata that was set through the API counts.
 */
import type { Machine, Unit } from '../model.ts'
import { hasMetadata } from './metadata.ts'

/** Those of the `KEY=VALUE` pairs that the metadata lacks. */
export const missingApiMetadata = (
  pairs: readonly string[],
  metadata: Machine['apiMetadata'] = {},
): readonly string[] =>
  pairs.filter((pair) => {
    const key = pair.slice(0, pair.indexOf('='))
    return !Object.hasOwn(metadata, key) || `${key}=${metadata[key]}` !== pair
  })

/** Whether a machine may get the unit's secrets. */
export const mayHaveSecrets = (settings: Unit['settings'], { apiMetadata }: Pick<Machine, 'apiMetadata'>): boolean =>
  settings?.secretOnly === undefined || missingApiMetadata(settings.secretOnly, apiMetadata).length === 0

/** Whether a machine's metadata is what a unit asks for. A global unit belongs on each such machine. */
export const matchesMetadata = (
  { requirements, settings }: Pick<Unit, 'requirements' | 'settings'>,
  machine: Pick<Machine, 'metadata' | 'apiMetadata'>,
): boolean => hasMetadata(requirements.metadata, machine.metadata) && mayHaveSecrets(settings, machine)

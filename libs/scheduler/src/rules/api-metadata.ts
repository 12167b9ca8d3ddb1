/**
 * `MachineLabel=` and `SecretOnly=`. A machine can claim any metadata in its configuration, so only the
 * metadata that was set through the API counts.
 */
import type { Machine, PlacementSettings, Unit } from '../model.ts'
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

/** Whether an operator has given a machine the labels that a unit and its secrets need. */
export const hasRequiredLabels = (
  settings: Pick<PlacementSettings, 'machineLabels' | 'secretOnly'> | undefined,
  { apiMetadata }: Pick<Machine, 'apiMetadata'>,
): boolean => hasAll(settings?.machineLabels, apiMetadata) && hasAll(settings?.secretOnly, apiMetadata)

const hasAll = (pairs: readonly string[] | undefined, metadata: Machine['apiMetadata']): boolean =>
  pairs === undefined || missingApiMetadata(pairs, metadata).length === 0

/** Whether a machine's metadata is what a unit asks for. A global unit belongs on each such machine. */
export const matchesMetadata = (
  { requirements, settings }: Pick<Unit, 'requirements' | 'settings'>,
  machine: Pick<Machine, 'metadata' | 'apiMetadata'>,
): boolean => hasMetadata(requirements.metadata, machine.metadata) && hasRequiredLabels(settings, machine)

/** Whether two versions of a unit differ in `MachineMetadata=` or `MachineLabel=`. */
export const differInLabels = (one: Unit, other: Unit): boolean => labelsKey(one) !== labelsKey(other)

const labelsKey = ({ requirements, settings }: Unit): string =>
  JSON.stringify([[...requirements.metadata], settings?.machineLabels])

/** Matches machine metadata against `MachineMetadata=`, and finds mistakes in a machine's metadata. */
import type { FleetRequirements } from '@cluster/unit-file/internal'
import type { Machine } from '../model.ts'

/** A required key of which the machine has none of the allowed values; `found` is absent when it lacks the key. */
export type MissingMetadata = {
  readonly key: string
  readonly allowed: readonly string[]
  readonly found?: string | undefined
}

/** The `MachineMetadata=` keys for which the machine has no allowed value; empty if it meets the requirement. */
export function missingMetadata(
  required: FleetRequirements['metadata'],
  metadata: Machine['metadata'] = {},
): readonly MissingMetadata[] {
  const missing: MissingMetadata[] = []
  for (const [key, allowed] of required) {
    const found = Object.hasOwn(metadata, key) ? metadata[key] : undefined
    if (found === undefined) missing.push({ key, allowed })
    else if (!allowed.includes(found)) missing.push({ key, allowed, found })
  }
  return missing
}

/** Whether all required keys are met. */
export function hasMetadata(required: FleetRequirements['metadata'], metadata: Machine['metadata'] = {}): boolean {
  for (const [key, allowed] of required) {
    const found = Object.hasOwn(metadata, key) ? metadata[key] : undefined
    if (found === undefined || !allowed.includes(found)) return false
  }
  return true
}

/**
 * Returns warnings about a machine's metadata setting (`key=value,key=value`): pairs that no unit can match, and
 * repeated keys.
 */
export function metadataWarnings(text: string): readonly string[] {
  const seen = new Map<string, string>()
  return text.split(',').flatMap((item): readonly string[] => {
    const at = item.indexOf('=')
    const [key, value] = [item.slice(0, at).trim(), item.slice(at + 1).trim()]
    if (at <= 0) return []
    const before = seen.get(key)
    seen.set(key, value)
    if (value.includes('=')) {
      return [
        `${key} has the value “${value}”, which no unit can ask for: put a comma between pairs, as in zone=a,disk=ssd`,
      ]
    }
    if (value === '') return [`${key} has no value, and no unit can ask for that: write ${key}=true`]
    if (/[!<>~\s]/.test(key)) return [`“${key}” is the key here: “=” is the only operator, as in ram=2048`]
    if (before === undefined || before === value) return []
    return [
      `${key} is given twice, and only ${key}=${value} counts: a machine has one value for a key. ` +
        `Use a key for each, as in ${key}_${before}=true,${key}_${value}=true`,
    ]
  })
}

/** The key of the metadata in which fleetd publishes its processor's architecture, by Go's and OCI's name: `amd64`. */
export const architectureKey = 'fleet.arch'

/** systemd 252's messages for keys that are obsolete, or unsupported for a unit type, regardless of their value. */

import type { ValueFinding } from './unit-message.ts'
import { warningFinding } from './value-parser.ts'

/** The keys that systemd reports as obsolete, each with its replacement. */
const obsoleteKeys: Readonly<Record<string, string>> = {
  BlockIODeviceWeight: 'IO*= settings',
  BlockIOReadBandwidth: 'IO*= settings',
  BlockIOWriteBandwidth: 'IO*= settings',
  CPUShares: 'CPUWeight=',
  MemoryLimit: 'MemoryMax=',
  StartupCPUShares: 'CPUWeight=',
}

const obsoleteDependencies: Readonly<Record<string, string>> = {
  RequiresOverridable: 'Requires',
  RequisiteOverridable: 'Requisite',
}

/** Whether this is a `ManagedOOM…=` key in a unit type that systemd-oomd does not watch: socket, mount or swap. */
export const isUnsupportedKey = (section: string, key: string): boolean =>
  /^ManagedOOM(?:Swap|MemoryPressure)/.test(key) && /^(?:Socket|Mount|Swap)$/.test(section)

/** The messages that systemd logs for a key even if the assignment is only a reset. */
export function obsoleteKeyWarnings(key: string, section = ''): readonly ValueFinding[] {
  if (isUnsupportedKey(section, key)) return [warningFinding(`${key}= is not supported for this unit type, ignoring.`)]
  const dependency = obsoleteDependencies[key]
  if (dependency !== undefined) {
    const advice = `replacing by ${dependency}=, please update your unit file`
    return [warningFinding(`Unit dependency type ${key}= is obsolete, ${advice}`, 'obsolete')]
  }
  const instead = obsoleteKeys[key]
  if (instead === undefined) return []
  return [
    warningFinding(
      `Unit uses ${key}=; please use ${instead} instead. Support for ${key}= will be removed soon.`,
      'obsolete',
    ),
  ]
}

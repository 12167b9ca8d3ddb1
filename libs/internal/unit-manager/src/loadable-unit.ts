/** Prepares the text of a unit file for `UnitManager.load`. */
import { hashOptions, readOptions, renderOptions } from '@cluster/unit-file/internal'
import { SystemdError } from './errors.ts'
import type { LoadableUnit } from './unit-manager.ts'

/**
 * Normalizes a unit file and computes its hash.
 *
 * @throws SystemdError `systemd/refused` if the text cannot be parsed
 */
export function loadableUnit(text: string): LoadableUnit {
  const options = readOptions(text)
  if (!options.ok) {
    throw new SystemdError('systemd/refused', `line ${options.error.line}: ${options.error.message}`, {
      hint: 'correct that line of the unit file',
    })
  }
  return { text: renderOptions(options.value), hash: hashOptions(options.value) }
}

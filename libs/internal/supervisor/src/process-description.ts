/** Reads a unit's `Description=` for status output. */

import { join } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'
import { requireManageableName } from '@cluster/unit-manager'
import { readSpecifiers } from './host-specifiers.ts'
import { readUnits } from './read-units.ts'
import { readSettings } from './settings-file.ts'

/**
 * The unit's `Description=` as `systemctl status` would show it: drop-ins read, specifiers filled in. Undefined for a unit
 * that is not loaded there, or has none. Also works while no supervisor runs.
 *
 * @param directory the supervisor's state directory
 * @throws SystemdError `systemd/invalid-name`
 */
export function readUnitDescription(directory: string, unit: string): string | undefined {
  requireManageableName(unit)
  // Reading fails if the directory does not exist or belongs to another user.
  const read = () => readUnits(join(directory, 'units'), [unit], readSpecifiers(readSettings(directory), directory))
  return tryOrUndefined(read)?.get(unit)?.description
}

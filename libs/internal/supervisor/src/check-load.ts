/** Checks on load that a unit can run without systemd. An unsupported option is refused with its line and a remedy. */

import { evaluateUnit } from '@cluster/unit-file'
import { readOptions, type SpecifierContext } from '@cluster/unit-file/internal'
import { type LoadableUnit, SystemdError, unitTypeOf } from '@cluster/unit-manager'
import { supervisorAccount } from './service/accounts.ts'
import { checkUnitOptionSupport } from './supported-options.ts'

export const unitRefusedError = (message: string, hint: string): SystemdError =>
  new SystemdError('systemd/refused', message, { hint })

/** @throws SystemdError `systemd/refused` */
export function validateUnitForLoad(name: string, file: LoadableUnit, specifiers: SpecifierContext): void {
  const options = readOptions(file.text)
  if (!options.ok) {
    throw unitRefusedError(
      `load of ${name}: line ${options.error.line}: ${options.error.message}`,
      'mend the unit file',
    )
  }
  const install = options.value.filter(({ section }) => section === 'Install')
  if (install.length > 0 && install.every(({ name: key }) => key.startsWith('X-'))) {
    throw unitRefusedError(
      `enabling ${name}: the unit carries no install information`,
      'take out its [Install] section',
    )
  }
  const isRunnable = evaluateUnit(file.text, { unitName: name, specifiers }).loadState === 'loaded'
  const { refusals, refusedLine } = checkUnitOptionSupport(name, file.text, supervisorAccount(name, specifiers))
  // An invalid service is not refused here: as with systemd, the load succeeds and its LoadState shows the error.
  if (refusals.length > 0 && (isRunnable || unitTypeOf(name) !== 'service')) {
    throw new SystemdError('systemd/refused', refusals.join('; '), {
      hint: 'fix the unit, or run it on a machine with systemd',
      unsupported: { line: refusedLine },
    })
  }
}

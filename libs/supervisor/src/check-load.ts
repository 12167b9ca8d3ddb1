/**
 * Checks at load time that a unit can run without systemd. An unsupported option is refused with its line and a remedy.
 */
import { evaluateUnit, readOptions, type SpecifierContext } from '@cluster/unit-file'
import { type LoadableUnit, SystemdError, unitTypeOf } from '@cluster/unit-manager'
import { createAccountCheck } from './service/accounts.ts'
import { checkSupport } from './supported-options.ts'

export const refusedError = (message: string, hint: string): SystemdError =>
  new SystemdError('systemd/refused', message, { hint })

/**
 * Returns a warning for each option that is accepted but has no effect.
 *
 * @throws SystemdError `systemd/refused`
 */
export function checkLoad(name: string, file: LoadableUnit, specifiers: SpecifierContext): readonly string[] {
  const options = readOptions(file.text)
  if (!options.ok) {
    throw refusedError(`load of ${name}: line ${options.error.line}: ${options.error.message}`, 'mend the unit file')
  }
  const install = options.value.filter(({ section }) => section === 'Install')
  if (install.length > 0 && install.every(({ name: key }) => key.startsWith('X-'))) {
    throw refusedError(`enabling ${name}: the unit carries no install information`, 'take out its [Install] section')
  }
  const isRunnable = evaluateUnit(file.text, { unitName: name, specifiers }).loadState === 'loaded'
  const { refusals, warnings } = checkSupport(name, file.text, createAccountCheck(name, specifiers))
  // As with systemd, loading an invalid service succeeds, and its load state reports the error.
  if (refusals.length > 0 && (isRunnable || unitTypeOf(name) !== 'service')) {
    throw refusedError(`load of ${name}: ${refusals.join('; ')}`, 'mend the unit, or run it on a machine with systemd')
  }
  return warnings
}

/**
 * Can this unit run here? If it needs something of systemd that does not exist here, it is refused, with line and
 * remedy.
 */
import { evaluateUnit, readOptions, type SpecifierContext } from '@cluster/unit-file'
import { type LoadableUnit, SystemdError, unitTypeOf } from '@cluster/unit-manager'
import { accountProblemOf } from './service/accounts.ts'
import { judgeSupport } from './supported-options.ts'

export const refused = (message: string, hint: string): SystemdError =>
  new SystemdError('systemd/refused', message, { hint })

/**
 * Returns what has no effect here, as sentences.
 *
 * @throws SystemdError `systemd/refused`
 */
export function checkLoad(name: string, file: LoadableUnit, specifiers: SpecifierContext): readonly string[] {
  const options = readOptions(file.text)
  if (!options.ok) {
    throw refused(`load of ${name}: line ${options.error.line}: ${options.error.message}`, 'mend the unit file')
  }
  const install = options.value.filter(({ section }) => section === 'Install')
  if (install.length > 0 && install.every(({ name: key }) => key.startsWith('X-'))) {
    throw refused(`enabling ${name}: the unit carries no install information`, 'take out its [Install] section')
  }
  const isRunnable = evaluateUnit(file.text, { unitName: name, specifiers }).loadState === 'loaded'
  const { refusals, warnings } = judgeSupport(name, file.text, accountProblemOf(name, specifiers))
  // what systemd itself would not load is taken, and says so when it is looked at: as there
  if (refusals.length > 0 && (isRunnable || unitTypeOf(name) !== 'service')) {
    throw refused(`load of ${name}: ${refusals.join('; ')}`, 'mend the unit, or run it on a machine with systemd')
  }
  return warnings
}

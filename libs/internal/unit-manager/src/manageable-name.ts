/**
 * Validates unit names before they are sent to systemd. One bad name in a list makes systemd fail the whole query
 * (docs/rules/fleet.md trap 15), so every name passes this check first.
 */
import { SystemdError } from './errors.ts'

/**
 * Unit types that exist as files and can be started and stopped. Excluded: `scope` (created only through D-Bus), `swap`
 * (left to the host), and the obsolete `busname` and `snapshot`.
 */
const manageableTypes = new Set('service socket timer path device mount automount target slice'.split(' '))

/** systemd's UNIT_NAME_MAX, without the final NUL. */
export const nameLengthMax = 255

/** The suffix of a unit name: `service` for `a.b.service`; `''` if there is no dot. */
export const unitTypeOf = (name: string): string => name.slice(name.lastIndexOf('.') + 1 || name.length)

/**
 * Why a name cannot be managed, or undefined when it can: wrong characters, too long, no or another type,
 * or a template without its instance.
 */
export function unitNameProblem(name: string): string | undefined {
  if (name.length > nameLengthMax) return `is longer than ${nameLengthMax} characters`
  if (!/^[\w:.\\@-]+$/.test(name)) return 'has characters that systemd does not allow in unit names'
  const type = unitTypeOf(name)
  if (!manageableTypes.has(type)) return `is of no type that can be run here (${[...manageableTypes].join(', ')})`
  const stem = name.slice(0, -type.length - 1)
  if (stem === '') return 'has nothing before its type'
  if (stem.startsWith('@')) return 'starts with "@"'
  if (stem.endsWith('@') && stem.indexOf('@') === stem.length - 1) return 'is a template without an instance'
  return undefined
}

/**
 * Asserts that the name is valid and of a manageable type.
 *
 * @throws SystemdError `systemd/invalid-name`
 */
export function requireManageableName(name: string): void {
  const problem = unitNameProblem(name)
  if (problem === undefined) return
  throw new SystemdError('systemd/invalid-name', `unit name ${JSON.stringify(name.slice(0, 300))} ${problem}`, {
    hint: 'use a full unit name such as web.service, or web@1.service for an instance of a template',
  })
}

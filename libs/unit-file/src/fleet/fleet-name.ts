/** Validates and splits unit names as fleet 1.0 does. docs/rules/fleet.md §2.1, §2.2. */

import { goQuote, goQuoteRune } from '@cluster/go-text'
import { err, ok, type Result } from '@cluster/prelude'
import { instantiableTypes } from '../names/unit-name.ts'
import { byteLength } from '../syntax/byte-text.ts'

/** Unit types that fleetctl knows and the agent looks for in its directory; the suffix without its dot. */
export const fleetUnitTypes = ['service', 'socket', 'timer', 'path', 'device', 'mount', 'automount'] as const

const creatableTypes = new Set([...fleetUnitTypes, 'busname', 'scope', 'slice', 'snapshot', 'swap', 'target'])
const nameBytesMax = 256

/** The reason why fleet rejects a unit name. */
export type FleetNameError = {
  /** fleet's error message, byte for byte. */
  readonly message: string
}

/** A unit name split as fleet splits it. The parts are neither validated nor unescaped. */
export type FleetNameParts = {
  readonly fullName: string
  /** Without the type: everything before the last dot. */
  readonly name: string
  /** Before the first `@`; the whole `name` when there is none. */
  readonly prefix: string
  /** `prefix@.type`; `''` for a plain unit. */
  readonly template: string
  /** After the first `@`; `''` for plain units and templates. */
  readonly instance: string
  readonly isInstance: boolean
  readonly isTemplate: boolean
}

/**
 * Returns the name if fleet accepts it for a new unit, otherwise fleet's message for the first violated rule.
 *
 * @see docs/rules/fleet.md §2.1
 */
export function checkFleetUnitName(name: string): Result<string, FleetNameError> {
  if (name === '') return err({ message: 'unit name cannot be empty' })
  if (byteLength(name) > nameBytesMax) return err({ message: `unit name exceeds maximum length (${nameBytesMax})` })
  const dot = name.lastIndexOf('.')
  if (dot === -1) return err({ message: 'unit name must contain "."' })
  if (dot === name.length - 1) return err({ message: 'unit name cannot end in "."' })
  const type = name.slice(dot + 1)
  if (!creatableTypes.has(type)) return err({ message: `invalid unit type: ${goQuote(type)}` })
  if (name.includes('@') && !instantiableTypes.has(type)) {
    return err({ message: `invalid unit type for template: ${goQuote(type)}` })
  }
  const [bad] = /[^0-9A-Za-z:_.\\@-]/u.exec(name.slice(0, dot)) ?? []
  if (bad) return err({ message: `invalid character ${goQuoteRune(bad)} in unit name` })
  if (name.startsWith('@')) return err({ message: 'unit name cannot start in "@"' })
  return ok(name)
}

/** Splits a unit name as fleet does; `undefined` if it has no dot. */
export function parseFleetName(fullName: string): FleetNameParts | undefined {
  const dot = fullName.lastIndexOf('.')
  if (dot === -1) return undefined
  const name = fullName.slice(0, dot)
  const at = name.indexOf('@')
  if (at === -1)
    return { fullName, name, prefix: name, template: '', instance: '', isInstance: false, isTemplate: false }
  const prefix = name.slice(0, at)
  const instance = name.slice(at + 1)
  const template = `${prefix}@${fullName.slice(dot)}`
  return { fullName, name, prefix, template, instance, isInstance: instance !== '', isTemplate: instance === '' }
}

/** Whether the name ends in one of the `fleetUnitTypes`; the agent ignores all other files. */
export const hasFleetUnitType = (name: string): boolean => fleetUnitTypes.some((type) => name.endsWith(`.${type}`))

/** The name as fleetctl completes it: `.service` is appended unless it ends in a type that fleet knows. */
export const withDefaultServiceSuffix = (name: string): string => (hasFleetUnitType(name) ? name : `${name}.service`)

/**
 * Fixed ports keep units apart. The planner indexes them like `Conflicts=`: a unit declares a key for each of its ports,
 * and is matched by the keys of all ports that it would collide with. A fixed container name counts as a port.
 */
import { containerNameAsPort } from '@cluster/unit-file/internal'
import type { Unit } from '../model.ts'

const none: readonly string[] = []

/** The ports of `Port=`, all that its containers publish, and their names. */
export const declaredPorts = ({ settings }: Unit): readonly string[] =>
  settings?.publishedPorts.length || settings?.containerNames
    ? [...settings.ports, ...settings.publishedPorts, ...(settings.containerNames ?? none).map(containerNameAsPort)]
    : (settings?.ports ?? none)

/**
 * The ports that no other unit may have on its machine. A stopped container frees its port, as it does in docker. A
 * oneshot with a container name keeps it, because its timer starts it without the scheduler.
 */
export const reservedPorts = (unit: Unit): readonly string[] =>
  unit.targetState === 'launched' || (unit.settings?.isOneshot && unit.settings.containerNames)
    ? declaredPorts(unit)
    : (unit.settings?.ports ?? none)

const withoutAddress = (port: string): string => port.slice(port.lastIndexOf(':') + 1)

/** Returns a test for whether a port collides with one of these. A port without an address is taken on all addresses. */
export function collidesWith(ports: readonly string[]): (port: string) => boolean {
  const [exact, bare] = [new Set(ports), new Set(ports.map(withoutAddress))]
  return (port) => exact.has(port) || bare.has(port) || exact.has(withoutAddress(port))
}

/** The first of `some` that collides with one of `others`. */
export const findSharedPort = (some: readonly string[], others: readonly string[]): string | undefined =>
  some.length === 0 ? undefined : some.find(collidesWith(others))

/** The keys that a unit declares. They begin with NUL, so as globs they match the name of no unit. */
export const portKeysDeclared = (unit: Unit): readonly string[] =>
  reservedPorts(unit).length === 0 ? none : reservedPorts(unit).map((port) => `\0${port}`)

/** The keys that match a unit, without duplicates. They include those that it declares. */
export const portKeysMatching = (unit: Unit): readonly string[] =>
  reservedPorts(unit).length === 0
    ? none
    : [...new Set(reservedPorts(unit).flatMap((port) => [`\0${port}`, `\0${withoutAddress(port)}`]))]

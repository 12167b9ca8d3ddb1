/** The few things that are asked of systemd on the bus, as functions. No introspection, no proxies. */

import { hasEnded } from '@cluster/unit-manager'
import type { BusCall, BusConnection } from './bus.ts'
import { noSuchUnit } from './bus-errors.ts'
import { unitObjectPath } from './object-path.ts'

export const systemdName = 'org.freedesktop.systemd1'
export const managerPath = '/org/freedesktop/systemd1'
export const managerInterface = 'org.freedesktop.systemd1.Manager'
export const unitInterface = 'org.freedesktop.systemd1.Unit'
export const propertiesInterface = 'org.freedesktop.DBus.Properties'

export type ManagerCall = Pick<BusCall, 'what' | 'member' | 'signature' | 'body' | 'timeoutMs' | 'ignoredErrors'>

/** systemd's load state, and the two states that tell whether a unit is up. */
export type ListedUnit = {
  readonly name: string
  readonly loadState: string
  readonly activeState: string
  readonly subState: string
}

/** Answers for something that is gone, or that this version of systemd does not have. */
const notFoundErrors: readonly string[] = [
  noSuchUnit,
  'org.freedesktop.DBus.Error.UnknownObject',
  'org.freedesktop.DBus.Error.UnknownProperty',
  'org.freedesktop.DBus.Error.UnknownInterface',
  'org.freedesktop.DBus.Error.InvalidArgs',
]

export const callManager = (connection: BusConnection, call: ManagerCall): Promise<readonly unknown[] | undefined> =>
  connection.call({ ...call, destination: systemdName, path: managerPath, interface: managerInterface })

/** A property of any object of systemd; undefined when there is none. */
export async function readProperty(
  connection: BusConnection,
  { what, path, from, key }: { what: string; path: string; from: string; key: string },
): Promise<unknown> {
  const body = await connection.call({
    what,
    destination: systemdName,
    path,
    interface: propertiesInterface,
    member: 'Get',
    signature: 'ss',
    body: [from, key],
    ignoredErrors: notFoundErrors,
  })
  return variantValue(body?.[0])
}

/**
 * Keeps a unit in systemd's memory for as long as this connection lives: it is read once, its changes are told, and what
 * became of its last run is not forgotten.
 */
export const refUnit = (connection: BusConnection, name: string): Promise<unknown> =>
  connection.call({
    what: `reference to ${name}`,
    destination: systemdName,
    path: unitObjectPath(name),
    interface: unitInterface,
    member: 'Ref',
  })

export const unrefUnit = (connection: BusConnection, name: string): Promise<unknown> =>
  connection.call({
    what: `end of the reference to ${name}`,
    destination: systemdName,
    path: unitObjectPath(name),
    interface: unitInterface,
    member: 'Unref',
    ignoredErrors: [...notFoundErrors, 'org.freedesktop.systemd1.NotReferenced'],
  })

/** The states of units. One that nobody refers to is read from its file for that. */
export async function listUnits(connection: BusConnection, names: readonly string[]): Promise<readonly ListedUnit[]> {
  if (names.length === 0) return []
  const call = { what: 'list of units', member: 'ListUnitsByNames', signature: 'as', body: [names] }
  const rows = (await callManager(connection, call))?.[0]
  if (!Array.isArray(rows)) return []
  // in the order asked; the name in a row is the unit's main one, which may be another
  return names.flatMap((name, index) => {
    const row: unknown = rows[index]
    if (!Array.isArray(row)) return []
    const [, , loadState, activeState, subState]: unknown[] = row
    if (typeof loadState !== 'string' || typeof activeState !== 'string' || typeof subState !== 'string') return []
    return [{ name, loadState, activeState, subState }]
  })
}

/** Whether systemd runs something under a name for which it has no file: a mount that somebody made by hand. */
export async function isUpWithoutFile(connection: BusConnection, name: string): Promise<boolean> {
  // only finds what is in memory already
  const call = {
    what: `search for ${name}`,
    member: 'GetUnit',
    signature: 's',
    body: [name],
    ignoredErrors: [noSuchUnit],
  }
  const [path]: readonly unknown[] = (await callManager(connection, call)) ?? []
  if (typeof path !== 'string') return false
  const [loadState, activeState, fragment] = await Promise.all(
    ['LoadState', 'ActiveState', 'FragmentPath'].map((key) =>
      readProperty(connection, { what: `state of ${name}`, path, from: unitInterface, key }),
    ),
  )
  return loadState === 'loaded' && fragment === '' && typeof activeState === 'string' && !hasEnded(activeState)
}

/** What a variant holds. */
export const variantValue = (variant: unknown): unknown =>
  typeof variant === 'object' && variant !== null && 'value' in variant ? variant.value : undefined

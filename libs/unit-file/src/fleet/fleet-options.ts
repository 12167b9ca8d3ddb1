/** Reads the scheduling requirements in [X-Fleet] exactly as fleet 1.0 does (docs/rules/fleet.md §2.5 to §2.8). */

import { goQuote } from '@cluster/go-text'
import { err, getOrCreate, ok, type Result } from '@cluster/prelude'
import { compareBytes } from '../syntax/byte-text.ts'
import { renderOptions, type UnitOption } from '../syntax/unit-option.ts'
import { expandFleetSpecifiers } from './fleet-specifiers.ts'
import { matchGlob } from './go-glob.ts'
import { readAsFleet } from './read-fleet.ts'
import { fleetSettingKeys } from './settings.ts'

/** Requirements with legacy spellings merged, specifiers expanded and lists split. */
export type FleetRequirements = {
  /** Full machine ID or its first 8 characters; `''` is a requirement that no machine meets. */
  readonly machineId?: string | undefined
  /** Exact names of units that must be on the same machine. */
  readonly machineOf: readonly string[]
  /** Globs (Go `path.Match`) on names of units that must not be on the same machine. */
  readonly conflicts: readonly string[]
  /** `Replaces=` globs: matching units on this unit's machine are rescheduled to another machine. */
  readonly replaces: readonly string[]
  /** Key → allowed values; every key must match one of its values. */
  readonly metadata: ReadonlyMap<string, readonly string[]>
  readonly global: boolean
}

/** The reason why fleet rejects a unit's options. */
export type FleetOptionsError = {
  /** fleet's error message, byte for byte. */
  readonly message: string
}

/** The accepted key names of each requirement, including legacy ones, in the order in which their values are read. */
export const fleetKeys = {
  machineId: ['MachineID', 'X-ConditionMachineID', 'X-ConditionMachineBootID'],
  machineOf: ['X-ConditionMachineOf', 'MachineOf'],
  metadata: ['X-ConditionMachineMetadata', 'MachineMetadata'],
  conflicts: ['X-Conflicts', 'Conflicts'],
  replaces: ['Replaces'],
  global: ['Global'],
  /** Not in fleet 1.0; see `at-most-one.ts`. */
  atMostOne: ['AtMostOne'],
} as const

export const knownFleetKeys: ReadonlySet<string> = new Set([
  ...Object.values(fleetKeys).flat(),
  ...Object.keys(fleetSettingKeys),
])

/** White space as Go's `unicode.IsSpace` defines it, which differs from systemd's definition and from `\s`. */
const goSpaces = /[\t-\r \u0085\u00a0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]+/

/**
 * Reads a unit's requirements exactly as fleet 1.0 does, bugs included (docs/rules/fleet.md traps 33, 35 and 36). Use
 * `readRequirements` unless you need that compatibility.
 *
 * @param unitName used to expand specifiers; they stay unexpanded if it has no dot
 * @param options all options of the unit; only those in `X-Fleet` are read
 */
export function readFleetRequirements(unitName: string, options: readonly UnitOption[]): FleetRequirements {
  const itemsOf = itemsIn(options)
  return buildRequirements((keys) => itemsOf(keys).map((item) => expandFleetSpecifiers(unitName, item)), goSpaces)
}

/** Returns a lookup that concatenates the items of the given keys. */
function itemsIn(options: readonly UnitOption[]): (keys: readonly string[]) => readonly string[] {
  const items = rawXFleetValues(options)
  return (keys) => keys.flatMap((key) => items.get(key) ?? [])
}

/**
 * Key → raw items of section `X-Fleet`, in file order, unexpanded. A value that starts and ends with `"` is cut at
 * blanks outside of quotes; any other value is one item.
 *
 * @see docs/rules/fleet.md §2.5
 */
export function rawXFleetValues(options: readonly UnitOption[]): ReadonlyMap<string, readonly string[]> {
  const items = new Map<string, string[]>()
  for (const { section, name, value } of options) {
    if (section !== 'X-Fleet') continue
    const existing = getOrCreate(items, name, () => [])
    for (const item of splitFleetValue(value)) existing.push(item)
  }
  return items
}

/**
 * Rejects the combinations of requirements that fleet rejects on create, with its messages. As in fleet, specifiers are
 * not expanded first. `MachineOf=` peers are checked in file order, whereas fleet's order is random.
 *
 * @see docs/rules/fleet.md §2.8 and trap 37
 */
export function checkFleetOptions(options: readonly UnitOption[]): Result<void, FleetOptionsError> {
  const parsedBack = readAsFleet(renderOptions(options))
  if (!parsedBack.ok) return err({ message: parsedBack.error.message })
  const clash = findRequirementConflict(buildRequirements(itemsIn(options), goSpaces))
  return clash === undefined ? ok(undefined) : err({ message: clash.message })
}

/** Keys of section `X-Fleet` that fleet does not know, each once, in file order. Keys are case-sensitive. */
export function unrecognizedFleetKeys(options: readonly UnitOption[]): readonly string[] {
  return [...rawXFleetValues(options).keys()].filter((key) => !knownFleetKeys.has(key))
}

/** fleetctl's message for an unknown [X-Fleet] key, without the `Unit NAME: ` prefix. */
export const unrecognizedFleetKeyMessage = (key: string): string =>
  `unrecognized requirement in [X-Fleet] section: ${goQuote(key)}`

/** Two requirements that fleet does not allow in the same unit. */
export type RequirementConflict = { readonly between: readonly [FleetKey, FleetKey]; readonly message: string }

type FleetKey = keyof typeof fleetKeys

/** The first forbidden combination of requirements, with fleet's message; `undefined` if there is none. */
export function findRequirementConflict(requirements: FleetRequirements): RequirementConflict | undefined {
  const { machineId, machineOf, conflicts, replaces, global } = requirements
  for (const peer of machineOf) {
    for (const key of ['conflicts', 'replaces'] as const) {
      const glob = requirements[key].find((pattern) => matchGlob(pattern, peer))
      if (glob === undefined) continue
      const message = `unresolvable requirements: peer ${goQuote(peer)} matches ${key.slice(0, -1)} ${goQuote(glob)}`
      return { between: ['machineOf', key], message }
    }
  }
  const given = {
    machineId: machineId !== undefined,
    machineOf: machineOf.length > 0,
    conflicts: conflicts.length > 0,
    global,
    replaces: replaces.length > 0,
  }
  const between = refusedPairs.find(([one, other]) => given[one] && given[other])
  return between && { between, message: `${keyWords[between[0]]} cannot be used with ${keyWords[between[1]]}` }
}

const refusedPairs = [
  ['machineId', 'machineOf'],
  ['machineId', 'conflicts'],
  ['machineId', 'global'],
  ['machineId', 'replaces'],
  ['global', 'machineOf'],
  ['global', 'replaces'],
  ['conflicts', 'replaces'],
] as const

/** The names of the requirements in fleet's error messages. */
const keyWords = {
  machineId: 'MachineID',
  machineOf: 'Peers',
  conflicts: 'Conflicts',
  replaces: 'Replaces',
  global: 'Global',
} as const

/**
 * Builds requirements from the values of their keys.
 *
 * @param spaces the separator between the globs of Conflicts=
 */
export function buildRequirements(
  textsOf: (keys: readonly string[]) => readonly string[],
  spaces: RegExp,
): FleetRequirements {
  return {
    // The first spelling of the key that is present wins; the others are ignored.
    machineId: fleetKeys.machineId.map((key) => textsOf([key])[0]).find((text) => text !== undefined),
    machineOf: textsOf(fleetKeys.machineOf),
    conflicts: textsOf(fleetKeys.conflicts).flatMap((text) => text.split(spaces).filter((word) => word !== '')),
    replaces: textsOf(fleetKeys.replaces),
    metadata: metadataOf(textsOf(fleetKeys.metadata)),
    global: isFleetTrue(textsOf(fleetKeys.global).at(-1) ?? ''),
  }
}

/** Whether a value of `Global=` means yes. Only these five words do, in any case. */
export const isFleetTrue = (value: string): boolean => ['true', 'yes', '1', 'on', 't'].includes(value.toLowerCase())

/** Groups `key=value` items into sorted, unique values per key. Other items are dropped, as in fleet 1.0. */
function metadataOf(items: readonly string[]): ReadonlyMap<string, readonly string[]> {
  const values = new Map<string, Set<string>>()
  for (const item of items) {
    const pair = parseMetadataPair(item)
    if (pair !== undefined) values.set(pair.key, (values.get(pair.key) ?? new Set()).add(pair.value))
  }
  return new Map([...values].map(([key, set]) => [key, [...set].sort(compareBytes)]))
}

/** Parses a `MachineMetadata=` item; `undefined` unless it has exactly one `=` with text on both sides. */
export function parseMetadataPair(item: string): { readonly key: string; readonly value: string } | undefined {
  const [key, value, ...more] = item.split('=')
  return key && value && more.length === 0 ? { key, value } : undefined
}

function splitFleetValue(value: string): string[] {
  if (!value.startsWith('"') || !value.endsWith('"')) return [value]
  const items: string[] = []
  let item = ''
  let inQuotes = false
  for (const char of value) {
    if (char === '"') inQuotes = !inQuotes
    else if (char === ' ' && !inQuotes) {
      items.push(item)
      item = ''
    } else item += char
  }
  items.push(item)
  return items
}

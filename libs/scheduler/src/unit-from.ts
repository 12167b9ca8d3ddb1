/** Builds the scheduler's `Unit` values, from the text of a unit file or from requirements given as data. */
import { checkUnitName, parseFleetName, readUnit, type UnitParserDialect } from '@cluster/unit-file'
import { SchedulerError } from './errors.ts'
import type { TargetState, Unit } from './model.ts'
import { readPlacementSettings } from './placement-settings.ts'

/** The properties of a unit that are not in its file. */
export type UnitRegistryFields = {
  /** Default `launched`, or `inactive` for a template. */
  readonly targetState?: TargetState | undefined
  /** The machine that the unit is already scheduled on. */
  readonly machine?: string | undefined
}

/** `rules` selects the parser: `cluster` (default) reads as fleetd does, `fleet` exactly as fleet 1.0. */
export type UnitFromTextOptions = UnitRegistryFields & { readonly rules?: UnitParserDialect | undefined }

/**
 * Parses a unit file into a unit, with the requirements and hash that fleetd would compute.
 * @throws SchedulerError scheduler/invalid-unit-name, scheduler/unreadable-unit; `checkUnit` of @cluster/unit-file
 *   gives more detail without throwing
 */
export function unitFromText(
  name: string,
  text: string | Uint8Array,
  { rules, ...options }: UnitFromTextOptions = {},
): Unit {
  const read = readUnit(name, text, rules)
  if (!read.ok) {
    throw new SchedulerError('scheduler/unreadable-unit', `${name}:${read.error.line}: ${read.error.message}`, {
      hint: `correct line ${read.error.line} of ${name}; fleet refuses a unit whose text it cannot read`,
    })
  }
  const { hash, requirements } = read.value
  const settings = rules === 'fleet' ? undefined : readPlacementSettings(name, read.value.options)
  return unitOf(name, { hash, requirements, ...(settings && { settings, needs: settings.needs }) }, options)
}

/** A unit's placement requirements as data. Names and globs include the suffix: `web@*.service`. */
export type UnitRequirementsSpec = {
  /** A machine ID, or its first 8 characters. */
  readonly machineId?: string | undefined
  /** Units that must be on the same machine. */
  readonly machineOf?: readonly string[] | undefined
  /** Metadata that the machine must have; several values for a key: any of them. */
  readonly metadata?: Readonly<Record<string, string | readonly string[]>> | undefined
  /** Globs of units that must not be on the same machine. */
  readonly conflicts?: readonly string[] | undefined
  /** Globs of units that this one evicts from its machine, as in `Replaces=`. */
  readonly replaces?: readonly string[] | undefined
  /** Whether it runs on every machine that has the metadata. */
  readonly global?: boolean | undefined
}

/**
 * A unit without a text: `unitFromData('db.service', { metadata: { disk: 'ssd' } })`. Its hash is empty.
 *
 * @throws SchedulerError scheduler/invalid-unit-name
 */
export function unitFromData(name: string, spec: UnitRequirementsSpec = {}, options: UnitRegistryFields = {}): Unit {
  const { machineId, machineOf = [], metadata = {}, conflicts = [], replaces = [], global = false } = spec
  const allowed = Object.entries(metadata).map(([key, values]) => [key, [values].flat()] as const)
  const requirements = { machineId, machineOf, metadata: new Map(allowed), conflicts, replaces, global }
  return unitOf(name, { hash: '', requirements }, options)
}

function unitOf(
  name: string,
  content: Pick<Unit, 'hash' | 'requirements' | 'settings' | 'needs'>,
  { targetState = parseFleetName(name)?.isTemplate === true ? 'inactive' : 'launched', machine }: UnitRegistryFields,
): Unit {
  const checked = checkUnitName(name)
  if (checked.ok) return { name, targetState, ...content, machine }
  const { message, remedy } = checked.error
  throw new SchedulerError('scheduler/invalid-unit-name', `“${name}” names no unit: ${message}`, { hint: remedy })
}

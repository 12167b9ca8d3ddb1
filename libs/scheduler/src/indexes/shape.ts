/**
 * A shape is a unit's requirements in interned form: its equivalence class for scheduling. Units with the same
 * shape fit the same machines, so one result serves all of them. Instances of a template usually share a shape.
 */
import type { Amounts, Unit } from '../model.ts'
import { portKeysDeclared } from '../rules/ports.ts'
import { hardNeeds, type Need } from '../rules/resources.ts'
import { groupNameOf } from '../rules/spread.ts'

export type InternedRequirements = {
  readonly machineId: string | undefined
  readonly machineOf: readonly string[]
  readonly metadata: MetadataRequirement | undefined
  /** IDs of the unit's `Conflicts=` globs, and of the keys of its ports. */
  readonly conflicts: readonly number[]
  /** IDs of the unit's `Replaces=` globs. */
  readonly replaces: readonly number[]
  /** IDs of all globs, from any unit, that match this unit's name, and of the port keys that match it. */
  readonly matchedBy: readonly number[]
  readonly needs: readonly Need[]
  /** `MaxPer=`, and the group whose instances it counts. */
  readonly maxPer: { readonly group: string; readonly limits: readonly Limit[] } | undefined
  /** The map key under which these requirements are interned. */
  readonly key: string
}

/** One value of `MaxPer=`. */
export type Limit = { readonly key: string; readonly limit: number }

/** An interned metadata requirement: equal requirements share one object. */
export type MetadataRequirement = { readonly required: Unit['requirements']['metadata'] }

export type RequirementsInterner = ReturnType<typeof createRequirementsInterner>

type Interned = { readonly shape: InternedRequirements; readonly metadataKey: string; uses: number }

/** @param hasOwnFilters the caller's filters may tell any two units apart, so no two share a shape */
export function createRequirementsInterner(hasOwnFilters: boolean, rankOnly: readonly string[]) {
  const shapes = new Map<string, Interned>()
  const metadata = new Map<string, { readonly requirement: MetadataRequirement; uses: number }>()
  /** The last unit that has only needs and restrictions. Instances of a template come in a row, and need no key. */
  let last: { readonly unit: Unit; readonly restrictions: string; readonly interned: Interned } | undefined

  return {
    /** Interns the unit's requirements and increments their reference count. `idOf` must know the unit's globs. */
    acquire(
      unit: Unit,
      idOf: (glob: string) => number | undefined,
      matchedBy: readonly number[],
    ): InternedRequirements {
      const { requirements } = unit
      const { machineId, machineOf } = requirements
      const ports = portKeysDeclared(unit)
      const group = unit.settings?.maxPer === undefined || requirements.global ? undefined : groupNameOf(unit)
      // A unit with a host counts against all instances but itself, so other machines fit it than them.
      const isUnique = hasOwnFilters || unit.constraints?.host !== undefined
      const restrictions = keyOfRestrictions(unit) + (isUnique ? `#${unit.name}` : '')
      const hasOnlyNeeds = isPlain(requirements) && matchedBy.length + ports.length === 0
      if (
        hasOnlyNeeds &&
        last !== undefined &&
        last.interned.uses > 0 &&
        last.restrictions === restrictions &&
        last.interned.shape.maxPer?.group === group &&
        hasSameEntries(last.unit.needs, unit.needs) &&
        hasSameEntries(last.unit.settings?.maxPer, unit.settings?.maxPer)
      ) {
        last.interned.uses++
        return last.interned.shape
      }
      const needs = hardNeeds(unit.needs, rankOnly)
      if (hasOnlyNeeds && needs.length === 0 && restrictions === '' && group === undefined) return plain
      const declared = ports.length > 0 ? [...requirements.conflicts, ...ports] : requirements.conflicts
      const conflicts = idsOf(declared, idOf)
      const replaces = idsOf(requirements.replaces, idOf)
      const metadataKey = keyOfMetadata(requirements.metadata)
      const named = machineId === undefined && machineOf.length === 0 ? '' : keyOfNames(machineId, machineOf)
      const key = `${keyOfNumbers(conflicts)};${keyOfNumbers(replaces)};${keyOfNumbers(matchedBy)};${named};${metadataKey}${keyOfNeeds(needs)}${keyOfMaxPer(group, unit)}${restrictions}`
      const known = shapes.get(key)
      if (known !== undefined) {
        if (hasOnlyNeeds) last = { unit, restrictions, interned: known }
        known.uses++
        return known.shape
      }
      let shared = metadataKey === '' ? undefined : metadata.get(metadataKey)
      if (shared === undefined && metadataKey !== '') {
        shared = { requirement: { required: requirements.metadata }, uses: 0 }
        metadata.set(metadataKey, shared)
      }
      if (shared !== undefined) shared.uses++
      const shape: InternedRequirements = {
        machineId,
        machineOf: machineOf.length === 0 ? none : machineOf,
        metadata: shared?.requirement,
        conflicts,
        replaces,
        matchedBy: matchedBy.length === 0 ? none : matchedBy,
        needs,
        maxPer: group === undefined ? undefined : { group, limits: limitsOf(unit) },
        key,
      }
      const created = { shape, metadataKey, uses: 1 }
      shapes.set(key, created)
      if (hasOnlyNeeds) last = { unit, restrictions, interned: created }
      return shape
    },
    /** Drops one reference to interned requirements. Returns their metadata requirement if no unit still uses that. */
    release(shape: InternedRequirements): MetadataRequirement | undefined {
      const known = shapes.get(shape.key)
      if (known === undefined || --known.uses > 0) return undefined
      shapes.delete(shape.key)
      const shared = metadata.get(known.metadataKey)
      if (shared === undefined || --shared.uses > 0) return undefined
      metadata.delete(known.metadataKey)
      return shared.requirement
    },
  }
}

const none: readonly never[] = []

/** The shared value for units without any placement requirement, which are the majority. */
const plain: InternedRequirements = {
  machineId: undefined,
  machineOf: none,
  metadata: undefined,
  conflicts: none,
  replaces: none,
  matchedBy: none,
  needs: none,
  maxPer: undefined,
  key: '',
}

const isPlain = ({ machineId, machineOf, conflicts, replaces, metadata }: Unit['requirements']): boolean =>
  machineId === undefined &&
  machineOf.length === 0 &&
  conflicts.length === 0 &&
  replaces.length === 0 &&
  metadata.size === 0

const limitsOf = ({ settings }: Unit): readonly Limit[] =>
  Object.entries(settings?.maxPer ?? {}).map(([key, limit]) => ({ key, limit }))

/** The order counts, because the first key of `MaxPer=` is the one to spread by. */
function hasSameEntries(some: Amounts | undefined, others: Amounts | undefined): boolean {
  if (some === others) return true
  if (some === undefined || others === undefined) return false
  const keys = Object.keys(some)
  const otherKeys = Object.keys(others)
  return keys.length === otherKeys.length && keys.every((key, at) => key === otherKeys[at] && some[key] === others[key])
}

function idsOf(patterns: readonly string[], idOf: (glob: string) => number | undefined): readonly number[] {
  if (patterns.length === 0) return none
  const ids = new Set<number>()
  for (const pattern of patterns) {
    const id = idOf(pattern)
    if (id !== undefined) ids.add(id)
  }
  return [...ids]
}

// Each string is prefixed with its length, so that the key is unambiguous.

const keyOfNames = (machineId: string | undefined, machineOf: readonly string[]): string =>
  `${machineId === undefined ? '' : keyOfText(machineId)},${keyOfTexts(machineOf)}`

/** The home and the required labels. Like the requirements, they decide which machines fit. */
function keyOfRestrictions({ settings, constraints }: Unit): string {
  if (constraints?.home === undefined && !settings?.secretOnly && !settings?.machineLabels) return ''
  const homes = constraints?.home === undefined ? [] : [constraints.home.machine, constraints.move?.to ?? '']
  return `;${keyOfTexts(homes)};${keyOfTexts(settings?.secretOnly ?? [])};${keyOfTexts(settings?.machineLabels ?? [])}`
}

function keyOfMaxPer(group: string | undefined, { settings }: Unit): string {
  const maxPer = settings?.maxPer
  if (group === undefined || maxPer === undefined) return ''
  let text = `<${keyOfText(group)}`
  for (const key of Object.keys(maxPer)) text += `${keyOfText(key)}${maxPer[key]},`
  return text
}

function keyOfNeeds(needs: readonly Need[]): string {
  let key = ''
  for (const { resource, amount } of needs) key += `+${keyOfText(resource)}${amount}`
  return key
}

function keyOfMetadata(required: Unit['requirements']['metadata']): string {
  if (required.size === 0) return ''
  if (required.size === 1) {
    for (const [key, allowed] of required) return `${keyOfText(key)}(${keyOfTexts(allowed)})`
  }
  const keys = Array.from(required, ([key, allowed]) => `${keyOfText(key)}(${keyOfTexts(allowed)})`)
  return keys.sort().join('')
}

function keyOfTexts(texts: readonly string[]): string {
  let key = ''
  for (const text of texts) key += keyOfText(text)
  return key
}

function keyOfNumbers(numbers: readonly number[]): string {
  let key = ''
  for (const number of numbers) key += `${number},`
  return key
}

const keyOfText = (text: string): string => `${text.length}:${text}`

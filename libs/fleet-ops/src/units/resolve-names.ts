/**
 * Decides what a name means: a unit (`web@1`), a template (`web@`), a pattern (`web-*`) or an application (`shop/`).
 * fleetctl and `FleetOps` resolve all their arguments here. See docs/decisions/040-one-resolver-of-names.md.
 */
import { catchUnsupportedRoute, type FleetUnit } from '@cluster/fleet-api/browser'
import { assert } from '@cluster/prelude/internal'
import { matchGlob, withDefaultServiceSuffix } from '@cluster/unit-file/internal'
import type { OpsContext } from '../context.ts'
import type { UnitFileReader } from '../files/read-unit-files.ts'
import { baseName, isGlobPattern, isTemplate, templateNameOfInstance } from '../files/unit-argument.ts'
import { findUnits, findUnitsToDestroy } from './lookup.ts'

/** `files` is needed for the path of an application's directory, and for a pattern with a path. */
export type NameContext = OpsContext & { readonly files?: UnitFileReader | undefined }

/** An argument, classified by its spelling. */
export type ParsedName = {
  readonly kind: 'unit' | 'template' | 'pattern' | 'application'
  /** The argument as it was given. */
  readonly typed: string
  /** `web@1.service`, `web@.service`, `web-*` or `shop`. */
  readonly name: string
}

/** What an argument means in the cluster. A template without instances is a `unit`: its stored file. */
export type ResolvedName = ParsedName & {
  readonly exists: boolean
  /** The stored units that the name stands for, sorted by name. */
  readonly units: readonly FleetUnit[]
}

/** What the arguments of a command mean together. */
export type UnitSelection = {
  readonly names: readonly ResolvedName[]
  /** The units of all names, in argument order and without duplicates. */
  readonly units: readonly FleetUnit[]
  /** The units that no argument names by itself. Commands skip these silently if there is nothing to do. */
  readonly implied: ReadonlySet<string>
}

/** The options of `resolveNames`. */
export type ResolveOptions = {
  /**
   * For commands about stored files: templates are among the units. `web@.service`, with its suffix, is then that file
   * alone, as in fleet 1.0.
   */
  readonly includesTemplates?: boolean | undefined
  /** A named unit that fleetd cannot read is returned without options, instead of failing the call. */
  readonly includesUnreadable?: boolean | undefined
}

/** Classifies an argument without asking the cluster. */
export function parseName(typed: string): ParsedName {
  if (typed.endsWith('/')) return { kind: 'application', typed, name: typed.replace(/\/+$/, '') }
  if (isGlobPattern(typed)) return { kind: 'pattern', typed, name: typed }
  const name = baseName(withDefaultServiceSuffix(typed))
  return { kind: isTemplate(name) ? 'template' : 'unit', typed, name }
}

/** Whether an argument has no path and no unit suffix, so that it names an application if there is no such unit. */
export const isBareName = (typed: string): boolean => isApplicationName(typed) && parseName(typed).name !== typed

const isApplicationName = (text: string): boolean => /^[A-Za-z0-9][\w.-]{0,62}$/.test(text)

/**
 * Looks up what each argument means. An unknown name is a result. The working directory plays no part, except for a path
 * such as `../shop/`.
 *
 * @throws FleetApiError
 */
export async function resolveNames(
  context: NameContext,
  args: readonly string[],
  { includesTemplates = false, includesUnreadable = false }: ResolveOptions = {},
): Promise<UnitSelection> {
  const { fleet, signal } = context
  const parsed = [...new Set(args)].map(parseName)
  const exact = new Set(parsed.flatMap(({ kind, name }) => (kind === 'unit' || kind === 'template' ? name : [])))
  const named = await (includesUnreadable ? findUnitsToDestroy : findUnits)(fleet, [...exact], signal)
  let listing: Promise<readonly FleetUnit[]> | undefined
  const select = async (matches: (unit: string) => boolean): Promise<readonly FleetUnit[]> => {
    listing ??= fleet.listUnits(signal)
    return (await listing).filter(({ name }) => matches(name) && (includesTemplates || !isTemplate(name)))
  }
  const resolve = async (argument: ParsedName): Promise<ResolvedName> => {
    const { kind, typed, name } = argument
    if (kind === 'application' || (isBareName(typed) && !named.has(name))) {
      const found = await findApplication(context, kind === 'application' ? name : typed)
      if (found === undefined) return { ...argument, exists: false, units: [] }
      const own = new Set(found.groups.flatMap((group) => [group.name, ...group.instances.map(({ unit }) => unit)]))
      return {
        kind: 'application',
        typed,
        name: found.name,
        exists: true,
        units: await select((unit) => own.has(unit)),
      }
    }
    if (kind === 'pattern' && name.includes('/')) {
      const local = new Set((await context.files?.glob(name))?.map(baseName))
      const units = await select((unit) => local.has(unit))
      return { ...argument, exists: units.length > 0, units }
    }
    if (kind === 'pattern' || (kind === 'template' && !(includesTemplates && typed.endsWith(name)))) {
      const units = await select(compileName({ ...argument, units: [] }))
      const exists = units.some((unit) => unit.name !== name)
      if (exists || kind === 'pattern') return { ...argument, exists, units }
    }
    const unit = named.get(name)
    return { kind: 'unit', typed, name, exists: unit !== undefined, units: unit === undefined ? [] : [unit] }
  }
  const names: ResolvedName[] = []
  for (const argument of parsed) names.push(await resolve(argument))
  return toUnitSelection(names)
}

/** Like {@link resolveNames}, for one argument. */
export async function resolveName(
  context: NameContext,
  typed: string,
  options?: ResolveOptions,
): Promise<ResolvedName> {
  const [resolved] = (await resolveNames(context, [typed], options)).names
  assert(resolved !== undefined, 'each argument has a result')
  return resolved
}

/** Combines the units of some names. */
export function toUnitSelection(names: readonly ResolvedName[]): UnitSelection {
  const units = new Map(names.flatMap((each) => each.units).map((unit) => [unit.name, unit]))
  const implied = new Set(units.keys())
  for (const { kind, name } of names) if (kind === 'unit') implied.delete(name)
  return { names, units: [...units.values()], implied }
}

/** Returns a test of whether a name covers a unit. Without a slash in the name, the unit need not be stored any more. */
export function compileName({ kind, name, units }: Omit<ResolvedName, 'exists'>): (unit: string) => boolean {
  if (kind === 'application' || name.includes('/')) {
    const own = new Set(units.map((unit) => unit.name))
    return (unit) => own.has(unit)
  }
  if (kind !== 'pattern')
    return (unit) => unit === name || (kind === 'template' && templateNameOfInstance(unit) === name)
  // Unit names contain backslashes, so these do not escape. `web-?` also matches `web-1.service`.
  const pattern = name.replaceAll('\\', '\\\\')
  return (unit) => matchGlob(pattern, unit) || matchGlob(withDefaultServiceSuffix(pattern), unit)
}

/** Says that a name is unknown. For a unit, this is the wording of fleet 1.0. */
export function unknownNameText({ kind, name }: ParsedName): string {
  if (kind === 'application') return `There is no application ${name}/.`
  return kind === 'pattern' ? `No unit has a name like ${name}.` : `Unit ${name} does not exist.`
}

/** A path names an application only if that directory has one of its files: `one/app/` and `two/app/` may be unrelated. */
async function findApplication({ fleet, files, signal }: NameContext, nameOrPath: string) {
  const directory = isApplicationName(nameOrPath) ? undefined : await files?.openDirectory(`${nameOrPath}/`)
  const name = directory?.name ?? nameOrPath
  if (!isApplicationName(name)) return undefined
  const status = await catchUnsupportedRoute(fleet.getApplication(name, signal))
  if (typeof status === 'string') return undefined
  const hasSource = status.groups.some(
    ({ source }) => source !== undefined && directory?.tree.get(source) !== undefined,
  )
  return directory === undefined || hasSource ? status : undefined
}

/** Units of the cluster by name or pattern, with as few requests as possible. */

import type { FleetClient, FleetUnit, FleetUnitState } from '@cluster/fleet-api/browser'
import { isClusterError, nearestWords } from '@cluster/prelude'
import { defaultFleetSuffix, matchGlob } from '@cluster/unit-file'
import { isGlobal } from '../cluster/cluster-snapshot.ts'
import { type OpsContext, orEmpty } from '../context.ts'
import { isPattern, isTemplate, parseUnitArguments, templateOf, type UnitArgument } from '../files/unit-argument.ts'

/** Up to this many units are asked for one by one; for more, the whole list is read. */
const singleRequestsMax = 8

/** What arguments mean in the cluster, whatever files there are in the current folder. */
export type ResolvedUnits = {
  /** Each once, in the order given; those of a pattern by name. */
  readonly units: readonly UnitArgument[]
  /** Names that only a pattern stands for: one that needs nothing done is passed over without a word. */
  readonly byPattern: ReadonlySet<string>
  /** Patterns that no unit has a name for. */
  readonly unmatched: readonly string[]
}

/**
 * Puts the units of the cluster in the place of patterns such as `web-*`; their templates only with `templates`.
 *
 * @throws what the client throws, when there is a pattern
 */
export async function resolveUnits(
  { fleet, signal }: OpsContext,
  args: readonly string[],
  { templates = false }: { readonly templates?: boolean } = {},
): Promise<ResolvedUnits> {
  const exact = parseUnitArguments(args.filter((arg) => !isPattern(arg)))
  if (!args.some(isPattern)) return { units: exact, byPattern: new Set(), unmatched: [] }
  const all = (await fleet.listUnits(signal)).map(({ name }) => name).filter((name) => templates || !isTemplate(name))
  const unmatched: string[] = []
  const names = args.flatMap((arg) => {
    if (!isPattern(arg)) return [arg]
    const found = all.filter(unitMatcher(arg))
    if (found.length === 0) unmatched.push(arg)
    return found
  })
  const named = new Set(exact.map(({ name }) => name))
  const units = parseUnitArguments(names)
  return { units, byPattern: new Set(units.flatMap(({ name }) => (named.has(name) ? [] : [name]))), unmatched }
}

/** `web-?` stands for `web-1.service`, as `web-1` does. A backslash is an ordinary character of names. */
export function unitMatcher(arg: string): (name: string) => boolean {
  const pattern = arg.slice(arg.lastIndexOf('/') + 1).replaceAll('\\', '\\\\')
  const patterns = new Set([pattern, defaultFleetSuffix(pattern)])
  return (name) => [...patterns].some((each) => matchGlob(each, name))
}

/** At most this many names are suggested. */
const suggestedMax = 5

/**
 * `Did you mean web-1.service?`; `undefined` when nothing is near.
 *
 * @param files names of units here, of which one is to be started; else one of the cluster is meant
 */
export async function didYouMean(
  { fleet, signal }: OpsContext,
  unit: Pick<UnitArgument, 'name' | 'typed'>,
  files?: readonly string[],
): Promise<string | undefined> {
  const units = await orEmpty(fleet.listUnits(signal))
  const inCluster = units.map(({ name }) => name)
  const known =
    files === undefined ? inCluster : [...inCluster, ...files].flatMap((name) => startedLike(unit.name, name))
  const near = nearestNames(unit, [...new Set(known)])
  return near.length === 0 ? undefined : `Did you mean ${near.slice(0, suggestedMax).join(', ')}?`
}

/** A template is started as the instance that was asked for; that there are other instances does not help. */
function startedLike(unit: string, known: string): readonly string[] {
  const template = templateOf(unit)
  if (template === undefined) return isTemplate(known) ? [] : [known]
  return isTemplate(known) ? [known.replace('@', unit.slice(unit.indexOf('@'), unit.lastIndexOf('.')))] : []
}

/**
 * By what is ahead of `@` and type: these are the same for many, and would make short names look alike. Where it is the
 * type that is mistyped (`web.servce`), the whole name comes first.
 */
export function nearestNames(
  { name, typed }: Pick<UnitArgument, 'name' | 'typed'>,
  known: readonly string[],
): readonly string[] {
  const isTypeOdd = typed !== name && typed.includes('.')
  const whole = isTypeOdd ? nearestWords(typed, known) : []
  if (whole.length > 0) return whole
  const stem = (text: string): string => text.replace(/(@.*)?\.[^.]*$/, '')
  const word = stem(isTypeOdd ? typed : name)
  const stems = [...new Set(known.map(stem))]
  // One or two letters are near to all others.
  const near = stems.includes(word) ? [word] : word.length < 3 ? [] : nearestWords(word, stems)
  return near.flatMap((word) => known.filter((each) => stem(each) === word))
}

/** Those of the named units that exist. Which of two requests fails first does not matter: any failure is one. */
export async function findUnits(
  fleet: FleetClient,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, FleetUnit>> {
  const found = new Map<string, FleetUnit>()
  if (names.length > singleRequestsMax) {
    const wanted = new Set(names)
    for (const unit of await fleet.listUnits(signal)) if (wanted.has(unit.name)) found.set(unit.name, unit)
    return found
  }
  for (const unit of await Promise.all(names.map((name) => fleet.getUnit(name, signal)))) {
    if (unit !== undefined) found.set(unit.name, unit)
  }
  return found
}

/** What machines say of the named units. */
export async function findStates(
  fleet: FleetClient,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<readonly FleetUnitState[]> {
  if (names.length > singleRequestsMax) {
    const wanted = new Set(names)
    return (await fleet.listStates({}, signal)).filter(({ name }) => wanted.has(name))
  }
  return (await Promise.all(names.map((name) => fleet.listStates({ unit: name }, signal)))).flat()
}

/**
 * As {@link findUnits}, but a unit that the daemon cannot read counts as there, with nothing known about it: it can be
 * destroyed all the same, and must not keep the others from being destroyed. A store that fails is seen by what follows.
 */
export async function findUnitsToDestroy(
  fleet: FleetClient,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, FleetUnit | 'unreadable'>> {
  const readable =
    names.length > singleRequestsMax ? await findUnits(fleet, names, signal) : new Map<string, FleetUnit>()
  const found = new Map<string, FleetUnit | 'unreadable'>(readable)
  // Lists leave out what cannot be read; so whoever is not in one is asked for alone.
  for (const name of names.filter((name) => !readable.has(name))) {
    const unit = await fleet.getUnit(name, signal).catch((error: unknown) => {
      if (isClusterError(error, 'fleet-api/server-failed')) return 'unreadable' as const
      throw error
    })
    if (unit !== undefined) found.set(name, unit)
  }
  return found
}

/** The machines that have a unit, or could not load it; of a scheduled one only where it is placed. */
export async function machinesOf(
  fleet: FleetClient,
  { name, options, machineId }: FleetUnit,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const machines = (await fleet.listStates({ unit: name }, signal)).map((state) => state.machineId)
  return isGlobal(name, options) ? machines : machines.filter((id) => id === machineId)
}

/** The errors that all commands share: for an unknown name, and for a name of a kind that the command cannot take. */
import { nearestWords } from '@cluster/prelude'
import { isBackupUnit } from '@cluster/rollout'
import { emptyOnError, type OpsContext } from '../context.ts'
import { FleetOpsError } from '../errors.ts'
import { baseName, templateNameOfInstance } from '../files/unit-argument.ts'
import { joinTruncated } from '../text.ts'
import { findSimilarUnitNames } from './lookup.ts'
import {
  findComposeService,
  isBareName,
  type NameContext,
  type ParsedName,
  parseName,
  type ResolveOptions,
  resolveName,
  resolveNames,
  type UnitSelection,
  unknownNameText,
} from './resolve-names.ts'

/**
 * Returns `Did you mean web-1.service, shop/?`, or `undefined` if no name is similar.
 *
 * @param candidates gives the unit names to choose from, for those of the cluster
 */
export async function suggestNames(
  { fleet, signal }: OpsContext,
  { kind, typed, name }: ParsedName,
  candidates = (stored: readonly string[]) => stored,
): Promise<string | undefined> {
  if (kind === 'pattern') return undefined
  const units = kind === 'application' ? [] : await emptyOnError(fleet.listUnits(signal))
  const applications =
    kind === 'application' || isBareName(typed) ? await emptyOnError(fleet.listApplications(signal)) : []
  const word = baseName(kind === 'application' ? name : typed)
  const unit = parseName(word).name
  const group = templateNameOfInstance(unit) ?? unit
  const near = [
    ...applications.flatMap((each) => findComposeService(each, word) ?? []),
    ...findSimilarUnitNames({ name, typed: word }, candidates(units.map((each) => each.name))),
    ...applications
      .filter((each) => nearestWords(word, [each.name]).length > 0 || each.groups.some((own) => own.name === group))
      .map((each) => `${each.name}/`),
  ]
  return near.length === 0 ? undefined : `Did you mean ${[...new Set(near)].slice(0, 5).join(', ')}?`
}

/** The error for an unknown name, with the nearest matches as its hint. */
export const unknownNameError = async (context: OpsContext, name: ParsedName): Promise<FleetOpsError> =>
  new FleetOpsError('fleet-ops/not-found', unknownNameText(name), { hint: await suggestNames(context, name) })

/** Like `resolveNames`. @throws FleetOpsError `fleet-ops/not-found` for the first unknown name */
export async function requireNames(
  context: NameContext,
  args: readonly string[],
  options?: ResolveOptions,
): Promise<UnitSelection> {
  const selection = await resolveNames(context, args, options)
  const unknown = selection.names.find(({ exists }) => !exists)
  if (unknown !== undefined) throw await unknownNameError(context, unknown)
  return selection
}

/**
 * The one unit that an argument stands for. The name of a unit is returned even if it is not stored, because a command may
 * know its file or its home.
 *
 * @throws FleetOpsError `fleet-ops/ambiguous-name` with the candidates, or `fleet-ops/not-found`
 */
export async function requireOneUnit(context: NameContext, typed: string): Promise<ParsedName> {
  const resolved = await resolveName(context, typed, { includesUnreadable: true })
  if (resolved.kind === 'unit') return resolved
  if (!resolved.exists) throw await unknownNameError(context, resolved)
  const all = resolved.units.map(({ name }) => name)
  // `apply` generates the units of a backup, so the name of an application does not stand for them.
  const own = all.filter((name) => !isBackupUnit(name))
  return parseName(requireOne('unit', typed, own.length > 0 ? own : all))
}

/** The only candidate that an argument stands for. @throws FleetOpsError `fleet-ops/ambiguous-name` */
export function requireOne(noun: 'unit' | 'template', typed: string, candidates: readonly string[]): string {
  const [first, ...others] = candidates
  if (first !== undefined && others.length === 0) return first
  const message = `This needs one ${noun}, and ${typed} has ${candidates.length}.`
  const hint = first && `Name one of them: ${joinTruncated(candidates, 20)}`
  throw new FleetOpsError('fleet-ops/ambiguous-name', message, { hint })
}

/**
 * The application that an argument names, for a command that takes nothing else. A plain name is returned even if it was
 * never applied, because it may have secrets.
 *
 * @throws FleetOpsError `fleet-ops/not-found`
 */
export async function requireApplicationName(context: NameContext, typed: string): Promise<string> {
  const { name } = parseName(`${typed}/`)
  if (isBareName(name)) return name
  const resolved = await resolveName(context, `${name}/`)
  if (!resolved.exists) throw await unknownNameError(context, resolved)
  return resolved.name
}

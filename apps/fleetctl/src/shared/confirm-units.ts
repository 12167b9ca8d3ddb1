/**
 * Confirmation in the commands of fleet 1.0. Its scripts name units and never pass `--yes`, so only an application, a
 * template or a pattern asks. Such a script expects `destroy web@` to leave the instances running.
 */
import { type ConfirmationFlags, confirm, exitCodes } from '@cluster/cli'
import type { FleetUnit } from '@cluster/fleet-api'
import { findOwners, type ResolvedName, unknownNameText } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'

type Details = {
  /** Why the command fails for this unit if it is named by itself. Within a group, such a unit is skipped. */
  readonly refusalOf?: (unit: FleetUnit) => string | undefined
  /** What happens to an application besides its units; it may have secrets before it exists. */
  readonly describeMore?: (application: ResolvedName) => Promise<readonly string[]>
}

/** The wording of fleet 1.0. */
export const inactiveText = (verb: string, unit: string): string => `Unable to ${verb} unit ${unit} in state inactive`

export const ownedText = (unit: string, owners: ReadonlyMap<string, string>): string | undefined =>
  owners.has(unit)
    ? `${unit} belongs to the application ${owners.get(unit)}: change its directory and run "fleetctl apply"`
    : undefined

/** Like `confirm`. A dry run fails if a name is unknown or a unit is refused, as the command would. */
export async function confirmUnits(
  context: FleetContext,
  flags: ConfirmationFlags,
  verb: 'Stop' | 'Unload' | 'Restart' | 'Destroy',
  names: readonly ResolvedName[],
  { refusalOf, describeMore }: Details,
): Promise<number | undefined> {
  if (!flags.dryRun && names.every(({ kind }) => kind === 'unit')) return undefined
  const failures = new Set<string>()
  const ended = await confirm(context, flags, async () => {
    const effects: string[] = []
    const groups: string[] = []
    const affected: string[] = []
    for (const named of names) {
      const isApplication = named.kind === 'application'
      const guarded = verb === 'Destroy' && !isApplication ? named.units.map(({ name }) => name) : []
      const owners = await findOwners(context, guarded)
      const own: string[] = []
      for (const unit of named.units) {
        const failure = ownedText(unit.name, owners) ?? (named.kind === 'unit' ? refusalOf?.(unit) : undefined)
        if (failure !== undefined) failures.add(failure)
        else if (refusalOf?.(unit) === undefined) own.push(unit.name)
      }
      const lines = [
        ...own.map((name) => `${verb}s ${name}`),
        ...((isApplication && (await describeMore?.(named))) || []),
      ]
      if (!named.exists && lines.length === 0) failures.add(unknownNameText(named))
      if (named.kind !== 'unit' && lines.length + guarded.length > 0) groups.push(named.typed)
      effects.push(...lines)
      affected.push(...own)
    }
    if (affected.length > 0 && (verb === 'Unload' || verb === 'Destroy'))
      effects.push(...(await (await import('./removal-effects.ts')).describeRemoval(context, affected)))
    return {
      effects: [...effects, ...failures],
      question: `${verb} ${groups.join(', ')}?`,
      isHarmless: groups.length === 0,
    }
  })
  return ended === exitCodes.done && failures.size > 0 ? exitCodes.failed : ended
}

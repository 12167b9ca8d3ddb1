/**
 * Confirmation in the commands of fleet 1.0. Its scripts name units and never pass `--yes`, so only an application, a
 * template or a pattern asks. Such a script expects `destroy web@` to leave the instances running.
 */
import { type ConfirmationFlags, confirm, exitCodes } from '@cluster/cli'
import type { ResolvedName } from '@cluster/fleet-ops'
import { unknownNameText } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'

/**
 * Like `confirm`. A dry run fails if a name is unknown, as the command would.
 *
 * @param describeMore what happens to an application besides its units; it may have secrets before it exists
 */
export async function confirmUnits(
  context: FleetContext,
  flags: ConfirmationFlags,
  verb: 'Stop' | 'Unload' | 'Restart' | 'Replace' | 'Destroy',
  names: readonly ResolvedName[],
  describeMore: (application: ResolvedName) => Promise<readonly string[]> = async () => [],
): Promise<number | undefined> {
  let hasUnknown = false
  const ended = await confirm(context, flags, async () => {
    const effects: string[] = []
    const groups: string[] = []
    for (const named of names) {
      const more = named.kind === 'application' ? await describeMore(named) : []
      const own = [...named.units.map(({ name }) => `${verb}s ${name}`), ...more]
      const isUnknown = !named.exists && own.length === 0
      hasUnknown ||= isUnknown
      effects.push(...(isUnknown ? [unknownNameText(named)] : own))
      if (named.kind !== 'unit' && own.length > 0) groups.push(named.typed)
    }
    return { effects, question: `${verb} ${groups.join(', ')}?`, isHarmless: groups.length === 0 }
  })
  return ended === exitCodes.done && hasUnknown ? exitCodes.failed : ended
}

/** `fleetctl diff`: the plan of `apply` alone, with the exit codes of diff(1). Not in the original. */

import { printJson } from '@cluster/cli'
import { hasDifferences } from '@cluster/fleet-ops/internal'
import { planDirectory, printRefusals, pullFlag, renderDirectoryPlan } from '../applications/plan-directory.ts'
import { sourceFlags, sourcePathOf } from '../applications/source-flags.ts'
import { textOrJsonFlag } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printUsage } from '../print/messages.ts'

const diffExitCodes = { same: 0, different: 1, error: 2 } as const

export const command = defineFleetCommand({
  usage: '[--name NAME] [--overlay DIRECTORY] [--pull] DIRECTORY|FILE',
  description:
    'Shows the plan of "apply", the changed lines of your files, and what was changed or stopped by hand.\n' +
    'Changes nothing. Exits with 0 if nothing differs, with 1 if something does, and with 2 on an error.',
  examples: [{ line: 'fleetctl diff shop/', about: 'Does the cluster run what this directory says?' }],
  flags: { ...sourceFlags, pull: pullFlag, output: textOrJsonFlag },
  errorExitCode: diffExitCodes.error,
  run: async (context, { args, flags }) => {
    const path = sourcePathOf(args, flags)
    if (path === undefined)
      return printUsage(context, 'Name one directory or file, or each Compose file with -f', 'diff shop/')
    const planned = await planDirectory(context, path, flags, { isPull: flags.pull, isDryRun: true })
    if (!planned.ok) return diffExitCodes.error
    const { plan } = planned.value
    // A diff needs only the right to read.
    const refusals = plan.refusals.filter(({ kind }) => kind !== 'forbidden')
    if (flags.output === 'json') printJson(context.io, { ...plan, refusals, differs: hasDifferences(plan) })
    else context.io.stdout.write(await renderDirectoryPlan(context, planned.value, Infinity))
    await printRefusals(context, planned.value, refusals)
    if (refusals.some(({ kind }) => kind !== 'failed-before')) return diffExitCodes.error
    return hasDifferences(plan) ? diffExitCodes.different : diffExitCodes.same
  },
})

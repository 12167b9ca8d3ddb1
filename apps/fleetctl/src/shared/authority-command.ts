/** The wrapper of commands that use the cluster's CA through fleetd. */
import type { CommandDeclaration, CommandSummary, Flags } from '@cluster/cli'
import { isFleetApiError } from '@cluster/fleet-api'
import type { FleetContext } from '../context.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printErrorLines } from '../print/messages.ts'

/** Prints a refusal as fleetd words it, with its remedy. The original fleetctl has no such command whose format would count. */
export const defineAuthorityCommand = <F extends Flags>(
  title: string,
  { run, ...declaration }: CommandDeclaration<FleetContext, F>,
) => {
  const errorPrefix = `Error with "${title}": `
  return defineFleetCommand<F>({
    ...declaration,
    errorPrefix,
    run: (context, invocation) =>
      run(context, invocation).catch((error: unknown) => {
        if (!isFleetApiError(error) || error.answer?.status !== 409) throw error
        return printErrorLines(context, `${errorPrefix}${error.answer.message}`)
      }),
  })
}

export const defineAuthoritySubcommand = <F extends Flags>(
  group: string,
  { name, summary, ...declaration }: CommandSummary & CommandDeclaration<FleetContext, F>,
) => ({ name, summary, ...defineAuthorityCommand(`${group} ${name}`, declaration) })

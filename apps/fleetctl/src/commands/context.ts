/** `fleetctl context`: lists, chooses and deletes the logins of `fleetctl login`. Not in the original. */

import { type CommandGroup, defineCommand, exitCodes, printTable } from '@cluster/cli'
import { contextsPath, localContextName } from '../choose-context.ts'
import type { CommandContext } from '../context.ts'
import { type Contexts, readContexts, requireContext, updateContexts, withoutContext } from '../files/contexts-file.ts'
import { noLegendFlag, outputFlags } from '../flags.ts'
import { printUsage } from '../print/messages.ts'

const listFlags = { ...outputFlags, noLegend: noLegendFlag }

const list = defineCommand<CommandContext, typeof listFlags>({
  flags: listFlags,
  argsMax: 0,
  run: async (context, { flags }) => {
    const file = readContexts(contextsPath(context))
    const current = context.settings.context || (file.current ?? localContextName)
    const json = [
      { name: localContextName, user: null, endpoints: [] },
      ...file.contexts.map(({ name, user, members }) => ({ name, user, endpoints: members.map(({ url }) => url) })),
    ].map((one) => ({ ...one, current: one.name === current }))
    const rows = json.map(({ name, user, endpoints, current }) => [
      name,
      current ? '*' : '-',
      user ?? '-',
      endpoints.join() || 'the fleetd of this machine',
    ])
    const heading = ['NAME', 'CURRENT', 'USER', 'ENDPOINTS']
    printTable(context.io, flags.output, { heading, rows, withoutHeading: flags.noLegend, json })
    return exitCodes.done
  },
})

/** Declares a subcommand that changes the file for one name, and then prints `done`. */
const changeCommand = (
  verb: string,
  summary: string,
  change: (file: Contexts, name: string) => Contexts,
  done: (name: string) => string,
) => ({
  name: verb,
  summary,
  ...defineCommand({
    usage: 'NAME',
    argsMax: 1,
    run: async (context: CommandContext, { args: [name] }) => {
      if (name === undefined) return printUsage(context, 'Name a context', `context ${verb} production`)
      await updateContexts(contextsPath(context), (file) => change(file, name))
      context.io.stdout.write(`${done(name)}\n`)
      return exitCodes.done
    },
  }),
})

export const command: CommandGroup<CommandContext> = {
  description:
    'A context is a login to one cluster; "fleetctl login" makes one. Commands use the current context, unless\n' +
    `--context, --endpoint or --tunnel says otherwise. "${localContextName}" stands for the fleetd of this machine.`,
  examples: [
    { line: 'fleetctl context use production', about: 'For all later commands' },
    { line: 'fleetctl --context staging status', about: 'For one command; or set FLEETCTL_CONTEXT' },
  ],
  defaultSubcommand: 'list',
  subcommands: [
    { name: 'list', summary: 'List the contexts', ...list },
    changeCommand(
      'use',
      'Choose the current context',
      (file, name) => ({ ...file, current: name === localContextName ? undefined : requireContext(file, name).name }),
      (name) => `The current context is ${name}.`,
    ),
    changeCommand(
      'delete',
      'Delete a context without asking its cluster; "logout" also ends the login',
      (file, name) => withoutContext(file, requireContext(file, name).name),
      (name) =>
        `Deleted the context ${name}. Copies of its token stay valid until they expire, or "fleetctl auth end ID".`,
    ),
  ],
}

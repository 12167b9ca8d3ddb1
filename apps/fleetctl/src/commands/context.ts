/** `fleetctl context`: lists, chooses and deletes the logins of `fleetctl login`. Not in the original. */

import { type CommandGroup, confirm, confirmationFlags, defineCommand, exitCodes } from '@cluster/cli'
import {
  contextsPath,
  localContextName,
  readContexts,
  requireContext,
  updateContexts,
  withoutContext,
} from '@cluster/fleet-ops/internal/node'
import { connectionSourceOf } from '../connection-source.ts'
import type { CommandContext } from '../context.ts'
import { tableFlags } from '../flags.ts'
import { printDone, printList, printUsage } from '../print/messages.ts'

const list = defineCommand<CommandContext, typeof tableFlags>({
  flags: tableFlags,
  argsMax: 0,
  run: async (context, { flags }) => {
    const file = readContexts(contextsPath(connectionSourceOf(context)))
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
    return printList(context, flags, { heading, rows, json })
  },
})

const use = defineCommand({
  usage: 'NAME',
  argsMax: 1,
  run: async (context: CommandContext, { args: [name] }) => {
    if (name === undefined) return printUsage(context, 'Name a context', 'context use production')
    await updateContexts(contextsPath(connectionSourceOf(context)), (file) => ({
      ...file,
      current: name === localContextName ? undefined : requireContext(file, name).name,
    }))
    return printDone(context, `The current context is ${name}.`)
  },
})

const remove = defineCommand({
  usage: 'NAME',
  flags: confirmationFlags,
  argsMax: 1,
  run: async (context: CommandContext, { args: [name], flags }) => {
    if (name === undefined) return printUsage(context, 'Name a context', 'context delete production')
    const { user } = requireContext(readContexts(contextsPath(connectionSourceOf(context))), name)
    const effects = [`Deletes the login of ${user} to ${name} from this computer.`]
    const ended = await confirm(context, flags, { effects, question: 'Delete the context?' })
    if (ended !== undefined) return ended
    await updateContexts(contextsPath(connectionSourceOf(context)), (file) => withoutContext(file, name))
    context.io.stdout.write(
      `Deleted the context ${name}. Copies of its token stay valid until they expire, or "fleetctl auth end ID".\n`,
    )
    return exitCodes.done
  },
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
    { name: 'use', summary: 'Choose the current context', ...use },
    { name: 'delete', summary: 'Delete a context without asking its cluster; "logout" also ends the login', ...remove },
  ],
}

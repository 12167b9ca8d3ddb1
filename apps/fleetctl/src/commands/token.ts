/** `fleetctl token create`: prints a join command with a new token. Needs the CA key, not fleetd. Not in fleet. */

import { booleanFlag, type CommandGroup, exitCodes, integerFlag, stringFlag } from '@cluster/cli'
import type { CommandContext } from '../context.ts'
import { openFleetConf } from '../files/fleet-conf.ts'
import {
  defineRootOnlySubcommand,
  machineDirectoryFlags,
  openLocalClusterCa,
  resolveMachineDataPaths,
} from '../machines/cluster-files.ts'
import { printUsage, settingsError } from '../print/messages.ts'

const examples = [{ line: 'fleetctl token create', about: 'On the first machine' }]

const create = defineRootOnlySubcommand({
  name: 'create',
  summary: 'Print a line that lets another machine join the cluster',
  usage: '[--store] [--minutes N] [--replace ID]',
  description:
    'Paste the line on the other machine, as root. It is good for several machines, until its time is over.\n' +
    'Whoever has it can read all units. With --store, he can run anything on every machine of the cluster.',
  examples,
  flags: {
    ...machineDirectoryFlags,
    minutes: integerFlag({ default: 60, help: 'How long the token is good' }),
    replace: stringFlag({
      placeholder: 'ID',
      help: 'Only for one machine, which takes this ID of a revoked or expired one',
    }),
    store: booleanFlag({ help: 'The other machine keeps the store, too' }),
  },
  argsMax: 0,
  errorPrefix: 'Error creating a token: ',
  run: async (context, { flags: { config, dir, minutes, replace, store } }) => {
    if (minutes < 1) return printUsage(context, '--minutes must be 1 or more: every token ends')
    const authority = await openLocalClusterCa(resolveMachineDataPaths(dir))
    const url = (await openFleetConf(config)).get('join_listen')
    if (url === undefined) {
      const hint = 'set it to https://ADDRESS:PORT of this machine, and restart fleetd'
      throw settingsError(`${config} does not set join_listen`, hint)
    }
    const binding = replace === '' ? undefined : await authority.bindingOf(replace)
    if (replace !== '' && binding === undefined) {
      const hint = 'give all 32 digits; a machine with a new ID needs no --replace'
      throw settingsError(`no machine has had the ID ${replace}`, hint)
    }
    const now = new Date(context.clock.nowMs())
    const token = authority.createToken(url, minutes * 60_000, now, store ? 'member' : 'agent', binding)
    const join = `fleetctl cluster join${store ? ' --store' : ''}`
    context.io.stdout.write(`echo '${token}' | ${join} && systemctl enable --now fleetd\n`)
    return exitCodes.done
  },
})

export const command: CommandGroup<CommandContext> = { examples, subcommands: [create] }

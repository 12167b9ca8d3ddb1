/**
 * `fleetctl token create`: prints a join command with a new token. Needs the cluster's CA key, but no fleetd. Not in
 * the original.
 */
import {
  booleanFlag,
  type CommandGroup,
  defineCommand,
  exitCodes,
  type Invocation,
  integerFlag,
  stringFlag,
} from '@cluster/cli'
import type { Context } from '../context.ts'
import { openFleetConf } from '../files/fleet-conf.ts'
import { clusterFileFlags } from '../flags.ts'
import { foldersOf, openLocalAuthority, withRootHint } from '../machines/cluster-files.ts'
import { printFailure, SettingsError } from '../print/failure.ts'

const createFlags = {
  ...clusterFileFlags,
  minutes: integerFlag({ default: 60, help: 'How long the token is good' }),
  replace: stringFlag({
    placeholder: 'ID',
    help: 'Only for one machine, which takes this ID of a revoked or expired one',
  }),
  store: booleanFlag({ help: 'The other machine keeps the store, too' }),
}

export const command: CommandGroup<Context> = {
  examples: [{ line: 'fleetctl token create', about: 'On the first machine' }],
  subcommands: [
    {
      name: 'create',
      summary: 'Print a line that lets another machine join the cluster',
      ...defineCommand({
        usage: '[--store] [--minutes N] [--replace ID]',
        description:
          'Paste the line on the other machine, as root. It is good for several machines, until its time is over.\n' +
          'Whoever has it can read all units. With --store, he can run anything on every machine of the cluster.',
        examples: [{ line: 'fleetctl token create', about: 'On the first machine' }],
        flags: createFlags,
        argsMax: 0,
        run: create,
      }),
    },
  ],
}

async function create(context: Context, { flags }: Invocation<typeof createFlags>): Promise<number> {
  const { io, clock } = context
  if (flags.minutes < 1) {
    io.stderr.write('--minutes must be 1 or more: every token ends\n')
    return exitCodes.usage
  }
  try {
    const authority = await openLocalAuthority(foldersOf(flags))
    const url = (await openFleetConf(flags.config)).get('join_listen')
    if (url === undefined)
      throw new SettingsError('fleetctl/invalid-settings', `${flags.config} does not set join_listen`, {
        hint: 'set it to https://ADDRESS:PORT of this machine, and restart fleetd',
      })
    const role = flags.store ? 'member' : 'agent'
    const replaced = flags.replace
    const binding = replaced === '' ? undefined : await authority.bindingOf(replaced)
    if (replaced !== '' && binding === undefined)
      throw new SettingsError('fleetctl/invalid-settings', `no machine has had the ID ${replaced}`, {
        hint: 'give all 32 digits; a machine with a new ID needs no --replace',
      })
    const token = authority.createToken(url, flags.minutes * 60_000, new Date(clock.nowMs()), role, binding)
    const store = role === 'member' ? ' --store' : ''
    io.stdout.write(`echo '${token}' | fleetctl cluster join${store} && systemctl enable --now fleetd\n`)
    return exitCodes.done
  } catch (error) {
    return printFailure(context, 'Error creating a token: ', withRootHint(error))
  }
}

/** `fleetctl token create`: the line that lets another machine join. Ours; needs no daemon, but the cluster's authority. */
import { exitCodes, type Invocation } from '@cluster/cli'
import type { Context } from '../context.ts'
import { openFleetConf } from '../files/fleet-conf.ts'
import { foldersOf, forRoot, openAuthorityHere } from '../machines/cluster-files.ts'
import { printFailure, SettingsError } from '../print/failure.ts'

export const run = async (context: Context, { args, flags }: Invocation): Promise<number> => {
  const { io, clock } = context
  if (args.length !== 1 || args[0] !== 'create') {
    io.stderr.write('Say create\nExample: fleetctl token create\n')
    return exitCodes.usage
  }
  if (flags.number('minutes') < 1) {
    io.stderr.write('--minutes must be 1 or more: every token ends\n')
    return exitCodes.usage
  }
  try {
    const authority = await openAuthorityHere(foldersOf(flags))
    const url = (await openFleetConf(flags.text('config'))).get('join_listen')
    if (url === undefined)
      throw new SettingsError('fleetctl/invalid-settings', `${flags.text('config')} does not set join_listen`, {
        hint: 'set it to https://ADDRESS:PORT of this machine, and restart fleetd',
      })
    const role = flags.boolean('store') ? 'member' : 'agent'
    const replaced = flags.text('replace')
    const binding = replaced === '' ? undefined : await authority.bindingOf(replaced)
    if (replaced !== '' && binding === undefined)
      throw new SettingsError('fleetctl/invalid-settings', `no machine has had the ID ${replaced}`, {
        hint: 'give all 32 digits; a machine with a new ID needs no --replace',
      })
    const token = authority.createToken(url, flags.number('minutes') * 60_000, new Date(clock.nowMs()), role, binding)
    const store = role === 'member' ? ' --store' : ''
    io.stdout.write(`echo '${token}' | fleetctl cluster join${store} && systemctl enable --now fleetd\n`)
    return exitCodes.done
  } catch (error) {
    return printFailure(context, 'Error creating a token: ', forRoot(error))
  }
}

/** `fleetctl cluster init` and `join`: what a machine needs before its fleetd starts for the first time; and `rotate-ca`. Ours. */

import { existsSync } from 'node:fs'
import { exitCodes, type Invocation } from '@cluster/cli'
import { isIpAddress } from '@cluster/http'
import { joinPem } from '@cluster/pki'
import { isClusterError } from '@cluster/prelude'
import { joinCluster, readJoinToken } from '@cluster/trust'
import {
  createClusterAuthority,
  createMachineRequest,
  isOfAnotherCluster,
  openClusterAuthority,
  writeMachineCredentials,
} from '@cluster/trust/files'
import type { Context } from '../context.ts'
import { type FleetConf, openFleetConf } from '../files/fleet-conf.ts'
import { type ClusterFolders, foldersOf, forRoot, machineIdOf } from '../machines/cluster-files.ts'
import { ownAddress } from '../machines/own-address.ts'
import { rotateAuthority } from '../machines/rotate-authority.ts'
import { storeMembers } from '../machines/store-members.ts'
import { printFailure, SettingsError } from '../print/failure.ts'

export const run = async (context: Context, invocation: Invocation): Promise<number> => {
  const [word, address, ...others] = invocation.args
  try {
    if (word === 'init' && others.length === 0) return await init(context, invocation, address)
    if (word === 'join' && others.length === 0) return await join(context, invocation, address)
    if (word === 'rotate-ca' && address === undefined) return await rotateAuthority(context, invocation.flags)
  } catch (error) {
    return printFailure(context, `Error with "cluster ${word}": `, forRoot(error))
  }
  context.io.stderr.write('Say init, join or rotate-ca\nExample: fleetctl cluster init\n')
  return exitCodes.usage
}

/** Settings that these commands write. If one of them is there already, nothing is changed. */
const writtenKeys = ['store_dir', 'store_listen', 'peers', 'peer_address', 'join_listen', 'etcd_servers']

/** Where a machine listens for clients of the store, for its other members, and for machines that join. */
function urlsAt(address: string, firstPort: number) {
  const host = address.includes(':') ? `[${address}]` : address
  const urlOf = (port: number): string => `https://${host}:${port}`
  return { client: urlOf(firstPort), peer: urlOf(firstPort + 1), joins: urlOf(firstPort + 2) }
}

/** Changes and refusals are written down, unless the operator has decided already. */
const auditLogOf = (conf: FleetConf, { auditLog }: ClusterFolders) =>
  conf.get('audit_log') === undefined ? { audit_log: auditLog } : {}

const toBeginAnew = 'To leave its cluster and delete its data: apt-get purge cluster, then install it again'

/** "systemctl enable --now" does not restart it: the machine would look as if it had joined, and stay alone. */
async function refuseRunningFleetd({ runProgram, signal }: Context, flags: Invocation['flags']): Promise<void> {
  if (flags.text('config') !== '/etc/fleet/fleet.conf') return
  if ((await runProgram(['systemctl', '--quiet', 'is-active', 'fleetd.service'], signal)) !== 0) return
  throw new SettingsError(
    'fleetctl/invalid-settings',
    'fleetd runs already, and would go on with the store that it has',
    {
      hint: 'nothing was changed; try again after "systemctl disable --now fleetd.socket fleetd kvd". The units that it has now will end',
    },
  )
}

async function init(context: Context, { flags }: Invocation, given?: string): Promise<number> {
  const [folders, machine, conf] = [
    foldersOf(flags),
    await machineIdOf(context, flags),
    await openFleetConf(flags.text('config')),
  ]
  if (conf.get('trust_dir') !== undefined)
    throw new SettingsError('fleetctl/invalid-settings', 'this machine is in a cluster already', {
      hint: `nothing was changed; see trust_dir in ${flags.text('config')}. ${toBeginAnew}`,
    })
  conf.refuse(writtenKeys)
  await refuseRunningFleetd(context, flags)
  const address = await ownAddress(given ?? conf.get('public_ip'))
  const { client, peer, joins } = urlsAt(address, flags.number('port'))
  const { request } = await createMachineRequest(machine, folders)
  const authority = await createClusterAuthority(folders.authority).catch((error: unknown) => {
    if (!isClusterError(error, 'pki/exists')) throw error
    return openClusterAuthority(folders.authority)
  })
  const binding = await authority.bindingOf(machine)
  const { secret } = readJoinToken(authority.createToken(joins, briefMs, new Date(), 'member', binding))
  const certificate = await authority.admit({ secret, request, machine, names: [address], lifetimeMs: briefMs })
  const revoked = joinPem(await authority.revocationLists())
  await writeMachineCredentials(folders, {
    certificate: certificate.pem,
    authorities: authority.certificate.pem,
    revoked,
  })
  await conf.set({
    trust_dir: folders.trust,
    store_dir: folders.store,
    store_listen: client,
    peers: peer,
    peer_address: peer,
    join_listen: joins,
    ...auditLogOf(conf, folders),
  })
  context.io.stdout.write(
    `This is the first machine of a new cluster, at ${address}. Start it, and print the line for the next two:\n` +
      '  systemctl enable --now fleetd\n  fleetctl token create --store\n',
  )
  return exitCodes.done
}

/** Only fleetd knows `certificate_life`. It renews the first certificate when it starts. */
const briefMs = 30_000

async function join(context: Context, { flags }: Invocation, address?: string): Promise<number> {
  if (address !== undefined && !isIpAddress(address))
    throw new SettingsError('fleetctl/invalid-settings', `"${address.replace(/#.*/s, '#…')}" is not an IP address`, {
      hint: 'leave it out, or name the address of this machine that the others use; the token is asked for',
    })
  const [folders, machine, conf] = [
    foldersOf(flags),
    await machineIdOf(context, flags),
    await openFleetConf(flags.text('config')),
  ]
  const [hasJoined, keptStore] = [conf.get('trust_dir') !== undefined, conf.get('store_dir') !== undefined]
  const keepsStore = keptStore || flags.boolean('store')
  if (!hasJoined) {
    conf.refuse(writtenKeys)
    await refuseRunningFleetd(context, flags)
  }
  // Not in argv, where every user of the machine could read it.
  const token = readJoinToken(await context.ask('Paste the token:\n'))
  if (keepsStore && token.role !== 'member')
    throw new SettingsError('fleetctl/invalid-settings', 'this token is not for machines that keep the store', {
      hint: 'nothing was changed; make one with "fleetctl token create --store"',
    })
  if (hasJoined && (await isOfAnotherCluster(folders, token, context.clock.nowMs())))
    throw new SettingsError(
      'fleetctl/invalid-settings',
      `this machine is in another cluster than ${token.url}, or the token is from before "cluster rotate-ca"`,
      {
        hint: `nothing was changed; try a new token first. Only one machine runs "cluster init". ${toBeginAnew}`,
      },
    )
  // Its new certificate would lack the name that "init" was given.
  if (hasJoined && existsSync(folders.authority))
    throw new SettingsError('fleetctl/invalid-settings', 'this machine has the authority of the cluster', {
      hint: 'nothing was changed; paste the line on the machine that is to join',
    })
  const { keyText, request } = await createMachineRequest(machine, folders)
  const joined = await joinCluster(token, { machine, request }, address)
  await writeMachineCredentials(folders, joined)
  if (hasJoined && keepsStore === keptStore) {
    context.io.stdout.write('This machine has a new certificate. Its configuration stays as it is.\n')
    return exitCodes.done
  }
  const tls = { ca: joined.authorities, crl: joined.revoked, cert: joined.certificate, key: keyText }
  const { client, peer } = urlsAt(joined.address, flags.number('port'))
  const { peerUrls, clientUrls } = await storeMembers(joined.store[0], tls, keepsStore ? peer : undefined)
  await conf.set({
    trust_dir: folders.trust,
    ...auditLogOf(conf, folders),
    ...(keepsStore
      ? {
          store_dir: folders.store,
          store_listen: client,
          peers: peerUrls.join(),
          peer_address: peer,
          store_joins: 'true',
          etcd_servers: undefined,
        }
      : { etcd_servers: clientUrls.join() || joined.store[0] }),
  })
  context.io.stdout.write(`This machine is in the cluster of ${token.url}.\n`)
  if (hasJoined) context.io.stdout.write('It keeps the store after: systemctl restart fleetd\n')
  if (token.role === 'agent')
    context.io.stdout.write('It runs units. Start and stop them on a machine that keeps the store.\n')
  return exitCodes.done
}

/** The rescue procedures of a machine, each in one command: `cluster rejoin`, `cluster recover` and `machine readdress`. */

import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type ConfirmationFlags, confirm, exitCodes } from '@cluster/cli'
import type { FleetClient } from '@cluster/fleet-api'
import { filesBesideStore } from '@cluster/fleet-api/internal'
import { fetchServerCertificates, readTlsFiles } from '@cluster/http'
import { isIpAddress, urlHostname } from '@cluster/http/internal'
import { connectEtcd2 } from '@cluster/kv-client'
import { readCertificate, readCertificateRole, readCertificates } from '@cluster/pki'
import { describeError, isClusterError } from '@cluster/prelude'
import { readdressMember } from '@cluster/trust/files'
import { joinUrlBeside } from '@cluster/trust/internal'
import type { CommandContext } from '../context.ts'
import { nothingChanged, printDone } from '../print/messages.ts'
import { chooseHostAddress } from './host-address.ts'
import {
  cloneRefusal,
  configure,
  configuredAddress,
  type Joined,
  movedSettings,
  obtainCertificate,
  refuseKeptOutClone,
} from './joining.ts'
import type { MachineFlags } from './local-command.ts'
import { readThisMachine, readUrls, type ThisMachine, urlsAt, urlsIn } from './this-machine.ts'

async function readMember(context: CommandContext, flags: MachineFlags): Promise<ThisMachine> {
  const machine = await readThisMachine(context, flags)
  if (machine.conf.get('store_dir') !== undefined) return machine
  throw nothingChanged(
    'this machine does not keep the store',
    'run the command on a member; "fleetctl list-machines" shows the roles',
  )
}

/** The peer URLs of the other members, as far as this machine knows them. */
async function knownPeers({ conf, peersFile, trust }: ThisMachine): Promise<readonly string[]> {
  const clients = [...(await readUrls(join(trust, 'store-members'))), ...urlsIn(conf.get('etcd_servers'))]
  // A member's three ports are consecutive.
  const peers = [...(await readUrls(peersFile)), ...urlsIn(conf.get('peers')), ...clients.map(joinUrlBeside)]
  return [...new Set(peers)].filter((url) => url !== conf.get('peer_address'))
}

/** Gets a certificate without a token, from the first member that answers. The machine's key is the proof. */
async function recertify(
  machine: ThisMachine,
  peers: readonly string[],
  localAddress: string | undefined,
): Promise<Joined> {
  const fingerprints = readCertificates(await readFile(machine.files.caFile)).map(({ fingerprint }) => fingerprint)
  const failures: string[] = []
  for (const peer of peers) {
    try {
      return await obtainCertificate(machine, { url: joinUrlBeside(peer), fingerprints, localAddress })
    } catch (error) {
      if (!isClusterError(error) || error.code === 'trust/refused') throw error
      failures.push(describeError(error)[0] ?? '')
    }
  }
  throw nothingChanged(
    ['no other member lets this machine in', ...failures].join('\n'),
    'if the members have new addresses, paste a line of "fleetctl token create" here. If most are lost: fleetctl cluster recover, on one that has its data',
  )
}

/** Restarts fleetd, and prints `done` when `isReady` holds. */
async function restartAndWait(
  { io }: CommandContext,
  { fleetd }: ThisMachine,
  done: string,
  isReady: (fleet: FleetClient) => Promise<boolean>,
): Promise<number> {
  if (!fleetd.isManaged) return printDone({ io }, 'Restart fleetd to finish.')
  await fleetd.restart()
  await fleetd.waitFor('get ready', async (fleet) => (await isReady(fleet)) || undefined)
  return printDone({ io }, done)
}

/** Whether this machine serves, and votes in the store at this peer URL. */
const votesAt = (peerUrl: string, signal: AbortSignal) => async (fleet: FleetClient) => {
  await fleet.health(signal)
  const { members } = await fleet.store(signal)
  return members.some(
    ({ peerUrls, name, votes, behind }) => peerUrls.includes(peerUrl) && name !== '' && votes && behind !== undefined,
  )
}

/** Replaces this member's copy of the store with a new one from the other members. */
export async function rejoin(context: CommandContext, flags: MachineFlags & ConfirmationFlags): Promise<number> {
  const machine = await readMember(context, flags)
  if (!machine.hasJoined)
    throw nothingChanged(
      'this cluster was not made by "fleetctl cluster init"',
      'on another member: fleetctl store remove, then fleetctl store add',
    )
  await refuseClone(machine)
  const effects = [`Moves ${machine.store} aside, and gets a new copy from the other members.`]
  const ended = await confirm(context, flags, { effects, question: 'Rejoin?' })
  if (ended !== undefined) return ended
  const joined = await recertify(machine, await knownPeers(machine), await configuredAddress(machine))
  await configure(machine, joined, 'new-member')
  const done = `This machine has a new copy of the store. If it had an old one, that is in ${machine.store}.before-*`
  return await restartAndWait(
    context,
    machine,
    done,
    votesAt(urlsAt(joined.address, machine.port).peer, context.signal),
  )
}

/** Makes this member the only one, with the data that it has. fleetd refuses while the others have a quorum. */
export async function recover(context: CommandContext, flags: MachineFlags & ConfirmationFlags): Promise<number> {
  const { signal } = context
  const machine = await readMember(context, flags)
  const files = filesBesideStore(machine.store)
  if (!machine.hasStoreData())
    throw nothingChanged(
      `${machine.store} is empty`,
      'run the command on a member that has its data, or: fleetctl cluster restore FILE',
    )
  // fleetd checks again when it starts, but only at the peer ports, which this machine may be unable to reach.
  const signsOfQuorum = await Promise.all([
    machine.fleetd.ask(async (fleet) => (await fleet.store(signal)).mayFail >= 0),
    othersHaveQuorum(machine, signal),
  ])
  signal.throwIfAborted()
  if (signsOfQuorum.includes(true))
    throw nothingChanged(
      'the store has its quorum',
      'see "fleetctl status". To remove a member that is lost: fleetctl machine revoke NAME',
    )
  const effects = ['Removes all other members from the store. Writes that this member never got are lost.']
  const ended = await confirm(context, flags, { effects, question: 'Continue with this member alone?' })
  if (ended !== undefined) return ended
  await rm(files.refusal, { force: true })
  await machine.request('force')
  const done =
    'This machine is now the only member of the store. "fleetctl status" lists the former members. For each one:\n' +
    '  if it is permanently gone: fleetctl machine replace NAME\n' +
    '  if it comes back, on that machine: fleetctl cluster rejoin'
  return await restartAndWait(context, machine, done, async (fleet) => {
    const [reason, ...remedy] = (await readFile(files.refusal, 'utf8').catch(() => '')).split('\n')
    if (reason) throw nothingChanged(reason, remedy.join('; '))
    const isPending = await readFile(files.request).then(
      () => true,
      () => false,
    )
    return !isPending && (await fleet.store(signal)).members.length === 1 && (await fleet.health(signal)) !== undefined
  })
}

const quorumReadMs = 5000

/** Whether a quorum read succeeds at the client port of another member. */
async function othersHaveQuorum(machine: ThisMachine, signal: AbortSignal): Promise<boolean> {
  const { conf, files } = machine
  const read = async (peerUrl: string): Promise<boolean> => {
    await using kv = connectEtcd2({
      // A member's port for clients is the one before its peer port.
      endpoints: [peerUrl.replace(/\d+$/, (port) => String(Number(port) - 1))],
      tls: await readTlsFiles(files),
      username: conf.get('etcd_username'),
      password: conf.get('etcd_password'),
      requestTimeoutMs: quorumReadMs,
    })
    await kv.get('/any', AbortSignal.any([signal, AbortSignal.timeout(quorumReadMs)]))
    return true
  }
  return await Promise.any((await knownPeers(machine)).map(read)).catch(() => false)
}

/** Fails if this member's configured address is another machine's now, and a fleetd with the same ID answers there. */
async function refuseClone(machine: ThisMachine): Promise<void> {
  const url = machine.conf.get('peer_address')
  if (url === undefined || (await configuredAddress(machine)) !== undefined || !isIpAddress(urlHostname(url))) return
  const [presented] = await fetchServerCertificates(url, {
    tls: await readTlsFiles(machine.files),
    timeoutMs: 3000,
  }).catch(() => [])
  if (presented !== undefined && readCertificateRole(readCertificate(presented))?.holder === machine.id)
    throw cloneRefusal(url)
}

/** Makes this machine work at its new address. `members` are the new addresses of the members, if those have changed too. */
export async function readdress(
  context: CommandContext,
  flags: MachineFlags & { readonly members: string },
  given: string | undefined,
): Promise<number> {
  const { io, clock, signal } = context
  const machine = await readThisMachine(context, flags)
  if (!machine.hasJoined)
    throw nothingChanged(
      'this machine has not joined a cluster by a token',
      `edit the addresses in ${flags.config}, and restart fleetd`,
    )
  const named = flags.members.split(',').filter((host) => host !== '')
  const invalid = named.find((host) => !isIpAddress(host))
  if (invalid !== undefined)
    throw nothingChanged(`--members: "${invalid}" is not an IP address`, 'write 10.0.0.11,10.0.0.12,10.0.0.13')
  const peers = named.length > 0 ? named.map((host) => urlsAt(host, machine.port).peer) : await knownPeers(machine)
  await refuseKeptOutClone(machine, signal)
  if (!machine.isMember) {
    const joined = await recertify(machine, peers, given && (await chooseHostAddress(given)))
    await configure(machine, joined, 'agent')
    return await restartAndWait(
      context,
      machine,
      `This machine is at ${joined.address} now.`,
      async (fleet) => (await fleet.health(signal)) !== undefined,
    )
  }

  await refuseClone(machine)
  const address = await chooseHostAddress(given)
  await readdressMember(machine.files, address, clock.nowMs())
  await machine.conf.set({ ...(await movedSettings(machine, address)), ...machine.memberSettings(address, peers) })
  await rm(machine.peersFile, { force: true })
  if (named.length === 0 || !machine.fleetd.isManaged)
    return await restartAndWait(
      context,
      machine,
      `This machine is at ${address} now.`,
      votesAt(urlsAt(address, machine.port).peer, signal),
    )
  // The store has no quorum until most members have run this command, so it does not wait.
  await machine.fleetd.restart()
  io.stdout.write(
    `This machine is set up for ${address}. Run the same command on every other machine; then: fleetctl status\n`,
  )
  return exitCodes.done
}

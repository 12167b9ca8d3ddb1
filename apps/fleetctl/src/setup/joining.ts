/** `fleetctl cluster join`: makes this machine work in a cluster, at the address that it has now and with the members that there are now. */

import { existsSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { isFleetApiError } from '@cluster/fleet-api'
import { newMachineIdCommand } from '@cluster/fleet-api/internal'
import { holdTcpPorts, isIpAddress, urlHostname } from '@cluster/http/internal'
import { createV2Api } from '@cluster/kv-client'
import { readCertificate, readCertificateRole } from '@cluster/pki'
import { isClusterError } from '@cluster/prelude'
import { systemRandom } from '@cluster/prelude/system'
import {
  checkJoinNetwork,
  type JoinCheck,
  type JoinResponse,
  type JoinTarget,
  joinCluster,
  readJoinToken,
} from '@cluster/trust'
import {
  createMachineCsr,
  createNextMachineCsr,
  isTokenForOtherCluster,
  writeMachineCredentials,
} from '@cluster/trust/files'
import { askJoinEndpoint } from '@cluster/trust/internal'
import type { CommandContext } from '../context.ts'
import { nothingChanged, printDone, settingsError } from '../print/messages.ts'
import { chooseHostAddress } from './host-address.ts'
import type { MachineFlags } from './local-command.ts'
import { readThisMachine, refuseConfiguredStore, type ThisMachine, toBeginAnew, urlsAt } from './this-machine.ts'

/** Clocks that differ by more than this are reported. */
const skewMsMax = 60_000

export async function join(
  context: CommandContext,
  flags: MachineFlags & { readonly store: boolean },
  address: string | undefined,
): Promise<number> {
  const { io, clock } = context
  if (address !== undefined && !isIpAddress(address))
    throw settingsError(
      `"${address.replace(/#.*/s, '#…')}" is not an IP address`,
      'leave it out, or name the address of this machine that the others use; the token is asked for',
    )
  const machine = await readThisMachine(context, flags)
  await (machine.hasJoined ? refuseKeptOutClone(machine, context.signal) : refuseOtherStore(machine))
  const token = readJoinToken(await context.ask('Paste the token:\n'))
  const isMember = token.role === 'member'
  if (!isMember && (flags.store || (machine.isMember && (await holdsOwnCertificate(machine)))))
    throw nothingChanged(
      'this token is not for machines that keep the store',
      'make one with "fleetctl token create --store"',
    )
  if (machine.hasJoined && (await isTokenForOtherCluster(machine.files, token, clock.nowMs())))
    throw nothingChanged(
      `this machine is in another cluster than ${token.url}, or the token is from before "cluster rotate-ca"`,
      `try a new token first. Only one machine runs "cluster init". ${toBeginAnew}`,
    )
  const target = { ...token, localAddress: address ?? (await configuredAddress(machine)) }
  const check = await askJoinEndpoint(target)
  if (machine.isMember && machine.conf.get('join_listen') === token.url && urlHostname(token.url) === check.address)
    throw nothingChanged('this machine has made the token', 'paste the line on the machine that is to join')
  const skewMs = Math.abs(check.nowMs - clock.nowMs())
  if (skewMs > skewMsMax)
    io.stderr.write(
      `The clocks of this machine and the cluster differ by ${Math.round(skewMs / 1000)} s. On both: timedatectl set-ntp true\n`,
    )
  await checkNetwork(machine, target, check, isMember)

  const joined = await obtainCertificate(machine, target)
  const isChanged = await configure(machine, joined, isMember ? 'member' : 'agent')
  const needsRestart = machine.hasJoined && isChanged
  if (needsRestart) await machine.fleetd.restart()
  const lines = [
    machine.hasJoined && !isChanged
      ? 'This machine has a new certificate. Its configuration stays as it is.'
      : `This machine is in the cluster of ${token.url}, at ${joined.address}.`,
    ...(joined.machine === machine.id
      ? []
      : [`It takes over the ID, the labels and the units of machine ${joined.machine}.`]),
    ...(needsRestart && !machine.fleetd.isManaged ? ['Restart its fleetd.'] : []),
    ...(isMember ? [] : ['It runs units. Start and stop them on a machine that keeps the store.']),
  ]
  return printDone({ io }, ...lines)
}

async function refuseOtherStore(machine: ThisMachine): Promise<void> {
  refuseConfiguredStore(machine)
  const { succeeds } = machine.fleetd
  // Programs on this machine would go on writing to a kvd that no other machine sees.
  const hasKvd = (await succeeds('is-active', 'kvd.service')) || (await succeeds('is-enabled', 'kvd.service'))
  if (!hasKvd && !(await succeeds('is-active', 'fleetd.service'))) return
  throw nothingChanged(
    `${hasKvd ? 'kvd' : 'fleetd'} is in use here, and this machine would go on with the store that it has`,
    'to keep its units, run "fleetctl cluster init" here, and let the others join. Or end them: systemctl disable --now fleetd.socket fleetd kvd',
  )
}

/** Fails if this machine's fleetd is kept out of the cluster because another live machine has its ID. */
export async function refuseKeptOutClone({ fleetd }: ThisMachine, signal: AbortSignal): Promise<void> {
  // Without the check, this would start fleetd by its socket.
  if (!(await fleetd.succeeds('is-active', 'fleetd.service'))) return
  const answer = await fleetd.ask((fleet) =>
    fleet.engine(signal).then(
      () => undefined,
      (error: unknown) => (isFleetApiError(error) ? error.answer : undefined),
    ),
  )
  const [reason = '', ...remedy] = answer?.reasons ?? []
  if (answer?.code === 'fleet/machine-id-in-use') throw nothingChanged(reason, remedy.join('; '))
}

/** False on a new machine, and on a clone that has been given an ID of its own. */
async function holdsOwnCertificate({ files, id }: ThisMachine): Promise<boolean> {
  return (
    existsSync(files.certFile) && readCertificateRole(readCertificate(await readFile(files.certFile)))?.holder === id
  )
}

/** The address of a member's listeners, if the machine still has it. */
export async function configuredAddress({ conf }: ThisMachine): Promise<string | undefined> {
  const url = conf.get('peer_address') ?? ''
  const host = URL.canParse(url) ? urlHostname(url) : ''
  return isIpAddress(host) ? await chooseHostAddress(host).catch(() => undefined) : undefined
}

/** Fails if the machine could not work as what it is to become. Nothing has been written yet. */
async function checkNetwork(
  machine: ThisMachine,
  target: JoinTarget,
  { address, members }: JoinCheck,
  isMember: boolean,
) {
  const { peer } = urlsAt(address, machine.port)
  const original = members.find(({ name, peerUrl, isUp }) => name === machine.id && isUp && peerUrl !== peer)
  if (original !== undefined) throw cloneRefusal(original.peerUrl)
  const former = isMember
    ? members.find(({ name, peerUrl }) => peerUrl === peer && ![machine.id, ''].includes(name))
    : undefined
  if (former !== undefined)
    throw nothingChanged(
      `member ${former.name} has the address ${address}`,
      `if it is gone, on another member: fleetctl machine replace ${former.name}`,
    )
  const ports = isMember ? [0, 1, 2].map((offset) => machine.port + offset) : []
  await using held = await holdTcpPorts(address, ports)
  for (const [port, code] of held.failures) {
    // On a member, its own fleetd has the ports, and answers in place of this command.
    if (code === 'EADDRINUSE' && machine.isMember) continue
    const remedy =
      code === 'EADDRINUSE'
        ? `stop the program that has it (ss -ltnp), or add --port`
        : 'members must reach each other without NAT'
    throw nothingChanged(`this machine cannot listen on port ${port} of ${address} (${code})`, remedy)
  }
  await checkJoinNetwork(target, ports)
}

export const cloneRefusal = (url: string) =>
  nothingChanged(
    `the member with the ID of this machine still answers at ${url}, so this is a clone`,
    `give it an ID of its own, reboot it, and let it join: ${newMachineIdCommand}`,
  )

/** A machine's credentials, and the key in PEM that they are for. */
export type Joined = JoinResponse & { readonly keyText: string }

/** Gets a certificate and stores it. The machine keeps its key, unless that was revoked or is another machine's. */
export async function obtainCertificate(machine: ThisMachine, target: JoinTarget): Promise<Joined> {
  const { id, hostName, files } = machine
  const withKey = async (create: typeof createMachineCsr): Promise<Joined> => {
    const key = await create(id, files)
    const joined = await joinCluster(target, { machine: id, hostName, request: key.request })
    await writeMachineCredentials(files, joined, key)
    return { ...joined, keyText: key.keyText }
  }
  // A machine that a token gave another ID, and that failed before it wrote fleet.conf, is no clone.
  const isClone = machine.hasJoined && existsSync(files.certFile) && !(await holdsOwnCertificate(machine))
  return await withKey(isClone ? createNextMachineCsr : createMachineCsr).catch((error: unknown) => {
    if (!isClusterError(error, 'trust/key-refused')) throw error
    return withKey(createNextMachineCsr)
  })
}

/**
 * Writes fleet.conf, after it has made a member's place in the store. Returns whether fleetd must restart.
 *
 * @param as `new-member` gives up the machine's copy of the store, even if that could go on
 */
export async function configure(
  machine: ThisMachine,
  joined: Joined,
  as: 'agent' | 'member' | 'new-member',
): Promise<boolean> {
  const { conf, trust } = machine
  const { address, members } = joined
  const isReset = as !== 'agent' && (await enterStore(machine, joined, as === 'new-member'))
  const others = members.filter(({ name }) => name !== joined.machine)
  const noStore = {
    store_dir: undefined,
    store_listen: undefined,
    peers: undefined,
    peer_address: undefined,
    join_listen: undefined,
  }
  const settings = {
    ...machine.baseSettings(joined.machine),
    ...(await movedSettings(machine, address)),
    ...(as === 'agent'
      ? { ...noStore, etcd_servers: members.flatMap(({ clientUrl }) => clientUrl ?? []).join() }
      : machine.memberSettings(
          address,
          others.map(({ peerUrl }) => peerUrl),
        )),
  }
  const isChanged = Object.entries(settings).some(([key, value]) => !isSameList(conf.get(key), value))
  if (!isChanged) return isReset
  await conf.set(settings)
  // The saved lists would take precedence, and may name only members that are gone.
  for (const file of [joinPath(trust, 'store-members'), machine.peersFile]) await rm(file, { force: true })
  return true
}

const isSameList = (one: string | undefined, other: string | undefined): boolean =>
  one?.split(',').sort().join() === other?.split(',').sort().join()

/** The settings that name an address which this machine no longer has, with the new one in its place. */
export async function movedSettings({ conf }: ThisMachine, address: string): Promise<Readonly<Record<string, string>>> {
  const settings: Record<string, string> = {}
  const isGone = (host: string): Promise<boolean> =>
    chooseHostAddress(host).then(
      () => false,
      () => true,
    )
  const listen = conf.get('listen') ?? ''
  const url = conf.get('peer_address') ?? ''
  const old = URL.canParse(url) ? urlHostname(url) : conf.get('public_ip')
  if (old === undefined || old === address || !(await isGone(old))) return settings
  for (const key of ['public_ip', 'overlay_iface']) if (conf.get(key) === old) settings[key] = address
  const originOf = (host: string): string => urlsAt(host, 0).client.replace(/0$/, '')
  if (listen.includes(originOf(old))) settings['listen'] = listen.replaceAll(originOf(old), originOf(address))
  return settings
}

/** Adds this machine to the store's members, unless it is one and has its data. Returns whether it starts empty. */
async function enterStore(machine: ThisMachine, joined: Joined, givesUpData: boolean): Promise<boolean> {
  const { members } = joined
  const { peer } = urlsAt(joined.address, machine.port)
  const listed = members.find(({ name }) => name === joined.machine)
  const isAdded = members.some(({ name, peerUrl }) => name === '' && peerUrl === peer)
  // A member that has been added, but has not started or not caught up, has no name yet.
  if (!givesUpData && (listed === undefined ? isAdded : machine.hasStoreData())) return false
  const endpoints = members.flatMap(({ name, clientUrl, isUp }) =>
    isUp && name !== joined.machine ? (clientUrl ?? []) : [],
  )
  if (endpoints.length === 0)
    throw nothingChanged(
      'no other member of the store is up',
      'start them; if they are lost: fleetctl cluster recover, or fleetctl cluster restore',
    )
  const tls = { ca: joined.authorities, crl: joined.revoked, cert: joined.certificate, key: joined.keyText }
  // A busy store needs seconds for a TLS handshake and an fsync.
  await using api = createV2Api({ endpoints, tls, requestTimeoutMs: 15_000, random: systemRandom })
  const old = listed ?? members.find(({ name, peerUrl }) => name === '' && peerUrl === peer)
  if (old !== undefined) await api.members.remove(old.id)
  // Requested before the addition, so that a crash in between cannot leave old data under a new member.
  await machine.request('reset')
  await api.members.add([peer])
  return true
}

/** `fleetctl cluster init` and `restore`: this machine becomes the first member of a cluster. */

import { existsSync } from 'node:fs'
import { readFile, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { type ConfirmationFlags, confirm, exitCodes } from '@cluster/cli'
import { defaultStoreEndpoint, filesBesideStore } from '@cluster/fleet-api/internal'
import { formatUtcMinute } from '@cluster/fleet-ops/internal'
import { ensureDirectory } from '@cluster/fs'
import { fetchServerCertificates } from '@cluster/http'
import { createV2Api } from '@cluster/kv-client'
import { dumpVersionMax, restoreStoreDirectory } from '@cluster/kv-server/internal/restore'
import { readCertificate, readCertificateRole } from '@cluster/pki'
import { isClusterError } from '@cluster/prelude'
import { systemRandom } from '@cluster/prelude/system'
import { type ClusterBackup, decodeBackup } from '@cluster/trust'
import { foundCluster, readLocalKeyring } from '@cluster/trust/files'
import type { CommandContext } from '../context.ts'
import { joinLine } from '../print/join-line.ts'
import { nothingChanged, printDone, settingsError } from '../print/messages.ts'
import { chooseHostAddress } from './host-address.ts'
import type { MachineFlags } from './local-command.ts'
import {
  moveAside,
  readThisMachine,
  refuseConfiguredStore,
  type ThisMachine,
  toBeginAnew,
  urlsAt,
} from './this-machine.ts'

const keepKey = 'Keep the key of its backups on another computer: fleetctl backup key\n'

export async function init(context: CommandContext, flags: MachineFlags, given: string | undefined): Promise<number> {
  const machine = await readThisMachine(context, flags)
  const { id, conf, files, fleetd } = machine
  if (machine.hasJoined)
    throw nothingChanged('this machine is in a cluster already', `see trust_dir in ${flags.config}. ${toBeginAnew}`)
  refuseConfiguredStore(machine)
  if (machine.hasStoreData() || existsSync(machine.peersFile)) {
    const remedy = `to put it back into its cluster, paste a line of "fleetctl token create --store" here. ${toBeginAnew}`
    throw nothingChanged(`this machine has been a member of a cluster: see ${dirname(machine.store)}`, remedy)
  }
  const address = await chooseHostAddress(given ?? conf.get('public_ip'))
  const isInUse = async (unit: string) =>
    (await fleetd.succeeds('is-active', unit)) || (existsSync(kvdData) && (await fleetd.succeeds('is-enabled', unit)))
  const isGrowing = (await fleetd.succeeds('is-active', 'fleetd.service')) || (await isInUse('kvd.service'))
  if (isGrowing) await checkStoreIsAlone(machine)
  await foundCluster(files, { machine: id, address, nowMs: context.clock.nowMs() })
  const settings = { ...machine.baseSettings(id), ...machine.memberSettings(address) }
  if (isGrowing) return await grow(context, machine, settings)
  await machine.request('bootstrap')
  await conf.set(settings)
  context.io.stdout.write(
    `This is the first machine of a new cluster, at ${address}. Start it, and print the line for the next two:\n` +
      `  systemctl enable --now fleetd\n  fleetctl token create --store\n${keepKey}`,
  )
  return exitCodes.done
}

/** The data directory of the package's kvd. */
const kvdData = '/var/lib/kvd/data'

async function checkStoreIsAlone({ fleetd }: ThisMachine): Promise<void> {
  const stopIt =
    'to begin with an empty store: systemctl disable --now fleetd.socket fleetd kvd. The units that it has now will end'
  if (await fleetd.succeeds('is-enabled', 'kvd.service')) await fleetd.systemctl('start', 'kvd.service')
  if (!(await fleetd.succeeds('is-active', 'kvd.service')) || !existsSync(kvdData))
    throw nothingChanged(`fleetd runs already, on a store that is not kvd.service with its data in ${kvdData}`, stopIt)
  await using api = createV2Api({
    endpoints: [defaultStoreEndpoint],
    usesLocalStore: true,
    requestTimeoutMs: 15_000,
    random: systemRandom,
  })
  const { length } = await api.members.list()
  if (length > 1)
    throw nothingChanged(
      `the kvd of this machine is one of ${length} members`,
      'remove the others first: kvctl member remove',
    )
}

/** Moves the data of this machine's kvd into fleetd. Units keep running, because stopping fleetd does not stop them. */
async function grow(
  context: CommandContext,
  machine: ThisMachine,
  settings: Parameters<ThisMachine['conf']['set']>[0],
) {
  const { fleetd, store } = machine
  // The copy gets its name last, so that an interrupted command can be repeated.
  const staged = `${store}.copy`
  await fleetd.stop()
  try {
    await rm(staged, { recursive: true, force: true })
    await fleetd.systemctl('stop', 'kvd.service')
    const copied = await context.runProgram(
      ['kvctl', 'backup', '--data-dir', kvdData, '--backup-dir', staged],
      context.signal,
    )
    if (copied !== 0)
      throw nothingChanged(`${kvdData} cannot be copied to ${store}`, 'fix what kvctl has reported, and try again')
    await machine.request('force')
    await rename(staged, store)
    await machine.conf.set(settings)
  } catch (error) {
    await rm(store, { recursive: true, force: true })
    await fleetd.systemctl('start', 'kvd.service', 'fleetd.service')
    throw error
  }
  await fleetd.systemctl('disable', 'kvd.service')
  await fleetd.restart()
  await fleetd.waitFor('start', (fleet) => fleet.health(context.signal))
  // flanneld stays with the socket that it has found first, which was that of kvd.
  await fleetd.succeeds('try-restart', '--no-block', 'flanneld.service')
  context.io.stdout.write(
    `This machine is now the first of a cluster, with the units and keys that it had. fleetd keeps the store; kvd is\n` +
      `switched off, and its old data stays in ${kvdData}. Print the line for the next two machines:\n` +
      `  fleetctl token create --store\n${keepKey}`,
  )
  return exitCodes.done
}

export type RestoreFlags = MachineFlags &
  ConfirmationFlags & {
    readonly keyFile: string
    readonly force: boolean
    readonly allowOldKey: boolean
  }

export async function restore(
  context: CommandContext,
  flags: RestoreFlags,
  path: string,
  given: string | undefined,
): Promise<number> {
  const { io, clock } = context
  const machine = await readThisMachine(context, flags)
  const { conf, fleetd } = machine
  const isInUse = machine.hasJoined || machine.hasStoreData() || (await fleetd.succeeds('is-active', 'fleetd.service'))
  if (isInUse && !flags.force) {
    const remedy =
      'to go back to the backup here, stop fleetd on the other members, and add --force. The present data is moved aside'
    throw nothingChanged('this machine has a cluster already', remedy)
  }
  if (!machine.hasJoined && !flags.force) refuseConfiguredStore(machine)
  const backup = await readBackup(context, machine, path, flags)
  const address = await chooseHostAddress(given ?? conf.get('public_ip'))
  const id = choosePredecessor(backup, machine)
  await refuseLiveCluster(backup, machine, address)
  if (!backup.hasMac)
    io.stderr.write('This backup has an earlier format without a MAC. It is authenticated by its copy of your key.\n')
  for (const { certificate } of backup.keyring.authorities)
    io.stdout.write(`The CA in this backup has the SHA-256 fingerprint ${certificate.fingerprint}\n`)
  const ended = await confirm(context, flags, {
    effects: [
      `Restores the cluster as of ${formatUtcMinute(backup.createdAtMs)}, and revokes its former members.`,
      ...(isInUse ? ['The present store is moved aside. Units that the backup does not have stop.'] : []),
    ],
    question: 'Restore?',
  })
  if (ended !== undefined) return ended

  // The steps that can fail for lack of room come first, and under a temporary name.
  const staged = `${machine.store}.partial`
  ensureDirectory(dirname(staged), 0o755)
  await rm(staged, { recursive: true, force: true })
  await restoreStoreDirectory(staged, backup.store, clock.nowMs()).catch(async (error: unknown) => {
    await rm(staged, { recursive: true, force: true })
    throw error
  })
  await fleetd.stop()
  await fleetd.succeeds('disable', '--now', 'kvd.service')
  for (const file of Object.values(filesBesideStore(machine.store))) await rm(file, { force: true })
  for (const folder of [machine.store, machine.trust]) {
    const aside = await moveAside(folder, clock.nowMs())
    if (aside !== undefined) io.stderr.write(`${folder} was moved to ${aside}\n`)
  }
  await foundCluster(machine.files, { machine: id, address, nowMs: clock.nowMs() }, backup)
  await rename(staged, machine.store)
  await conf.set({ ...machine.baseSettings(id), ...machine.memberSettings(address) })
  await fleetd.restart()
  return await printNextSteps(context, machine, backup, id)
}

async function readBackup(
  context: CommandContext,
  { files }: ThisMachine,
  path: string,
  { keyFile, allowOldKey }: RestoreFlags,
): Promise<ClusterBackup> {
  const read = (file: string): Promise<string> =>
    readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
      throw error.code === 'EACCES' ? error : nothingChanged(`${file} cannot be read (${error.code})`, 'check its name')
    })
  const text = await read(path)
  const ownKey = keyFile === '' ? (await readLocalKeyring(files))?.backupKey : undefined
  const decode = (key: string) => decodeBackup(text, key, dumpVersionMax, { allowsOldKey: allowOldKey })
  const ignoreUnreadable = (error: unknown) =>
    isClusterError(error, 'trust/bad-backup') ? undefined : Promise.reject(error)
  const own = ownKey === undefined ? undefined : await decode(ownKey).catch(ignoreUnreadable)
  if (own !== undefined) return own
  const key =
    keyFile === ''
      ? await context.askPassword('Paste the key that "fleetctl backup key" printed:\n')
      : await read(keyFile)
  return await decode(key)
}

/** Fails if a member from the backup still answers at its address: two clusters would run the same units. */
async function refuseLiveCluster({ members }: ClusterBackup, { port }: ThisMachine, ownAddress: string): Promise<void> {
  const isAlive = async (address: string): Promise<boolean> => {
    const [presented] = await fetchServerCertificates(urlsAt(address, port).joins, { timeoutMs: 3000 }).catch(() => [])
    return (
      presented !== undefined &&
      members.some(({ machine }) => machine === readCertificateRole(readCertificate(presented))?.holder)
    )
  }
  const addresses = members.flatMap(({ address }) => (address === undefined || address === ownAddress ? [] : address))
  const alive = (await Promise.all(addresses.map(async (address) => ((await isAlive(address)) ? address : [])))).flat()
  if (alive.length === 0) return
  throw nothingChanged(
    `the cluster of this backup still runs at ${alive.join(', ')}, and a second one would run its units twice`,
    'if a member is left, "fleetctl cluster recover" there loses less. Otherwise, on each: systemctl disable --now fleetd.socket fleetd',
  )
}

/** The former member whose ID, labels and units this machine takes over: itself, its namesake, or the backup's author. */
function choosePredecessor({ members }: ClusterBackup, { id, hostName }: ThisMachine): string {
  const chosen =
    members.find(({ machine }) => machine === id) ?? members.find((one) => one.hostName === hostName) ?? members[0]
  if (chosen === undefined) throw settingsError('the backup names no member')
  return chosen.machine
}

async function printNextSteps(
  { io, signal }: CommandContext,
  { fleetd }: ThisMachine,
  backup: ClusterBackup,
  id: string,
) {
  const nameOf = ({ machine, hostName }: ClusterBackup['members'][number]): string => hostName ?? machine
  const [own, vacant] = [
    backup.members.filter((one) => one.machine === id),
    backup.members.filter((one) => one.machine !== id),
  ]
  const replaces = vacant.map(({ machine }) => machine)
  const token = fleetd.isManaged
    ? await fleetd.waitFor('finish the restore', async (fleet) => {
        if ((await fleet.authority(signal)).revoking.length > 0) return undefined
        return replaces.length === 0
          ? null
          : await fleet.createJoinToken({ minutes: 24 * 60, uses: 1, replaces }, signal)
      })
    : undefined
  const lines = [
    `The cluster is restored as of ${formatUtcMinute(backup.createdAtMs)}. This machine has taken the place of ${own.map(nameOf).join()}.`,
  ]
  if (token === undefined) lines.push('Start fleetd next.')
  lines.push('Agents that still run find the cluster again by a line of "fleetctl token create".')
  if (vacant.length > 0) {
    const names = vacant.map(nameOf).join(' and ')
    lines.push(
      `The units of ${names} wait for successors. If none will come: fleetctl machine revoke ${replaces.join(' ')}`,
    )
    if (token)
      lines.push('Paste this line on each new member, one after the other. It is valid for a day:', joinLine(token))
    else lines.push(`The line for the new members: fleetctl token create --replace ${replaces.join()}`)
  }
  return printDone({ io }, ...lines)
}

/**
 * `fleetctl cluster`: `init` and `join` write a machine's certificates and configuration before fleetd first starts;
 * `rotate-ca` replaces the CA. Not in the original.
 */

import { existsSync } from 'node:fs'
import {
  booleanFlag,
  type CommandGroup,
  exitCodes,
  type FlagValues,
  type Invocation,
  integerFlag,
  renderLines,
  stringFlag,
} from '@cluster/cli'
import { isIpAddress } from '@cluster/http'
import { joinPem } from '@cluster/pki'
import { isClusterError } from '@cluster/prelude'
import { joinCluster, type MachineCertificate, readJoinToken, rotateClusterAuthority } from '@cluster/trust'
import {
  createClusterAuthority,
  createFileCredentialStorage,
  createMachineCsr,
  isTokenForOtherCluster,
  openClusterAuthority,
  writeMachineCredentials,
} from '@cluster/trust/files'
import type { CommandContext } from '../context.ts'
import { type FleetConf, openFleetConf } from '../files/fleet-conf.ts'
import {
  defineRootOnlySubcommand,
  type MachineDataPaths,
  machineDirectoryFlags,
  openLocalClusterCa,
  resolveMachineDataPaths,
} from '../machines/cluster-files.ts'
import { chooseHostAddress } from '../machines/host-address.ts'
import { joinAndListMembers } from '../machines/store-members.ts'
import { settingsError } from '../print/messages.ts'

const initFlags = {
  ...machineDirectoryFlags,
  machineId: stringFlag({ placeholder: 'ID', help: 'If fleetd is told another ID than that in /etc/machine-id' }),
  port: integerFlag({ default: 2379, help: 'The first of three ports: store, its members, machines that join' }),
}

const joinFlags = { ...initFlags, store: booleanFlag({ help: 'This machine keeps the store, too' }) }

const rotateFlags = {
  ...machineDirectoryFlags,
  timeout: integerFlag({ default: 120, help: 'How many seconds to wait for the machines' }),
}

const setupHelp =
  'Makes certificates for this machine, and writes them and the configuration of fleetd. Needs root; start fleetd next.\n' +
  'ADDRESS is where other machines reach this one; name it if there are several.'

export const command: CommandGroup<CommandContext> = {
  description: 'The store is on the first machine, and on those that join with --store. Have one or three of them.',
  examples: [
    { line: 'fleetctl cluster init', about: 'The first machine' },
    { line: 'fleetctl cluster join', about: 'Every other machine, with a token from "token create"' },
  ],
  subcommands: [
    defineRootOnlySubcommand({
      name: 'init',
      summary: 'Make this machine the first of a new cluster',
      usage: '[ADDRESS]',
      description: `${setupHelp}\nAlso makes the authority of the cluster.`,
      examples: [
        { line: 'fleetctl cluster init', about: 'The first machine' },
        { line: 'fleetctl cluster init 10.0.0.11', about: 'The same, on this one of its addresses' },
      ],
      flags: initFlags,
      argsMax: 1,
      errorPrefix: 'Error with "cluster init": ',
      run: init,
    }),
    defineRootOnlySubcommand({
      name: 'join',
      summary: 'Let this machine join a cluster',
      usage: '[--store] [ADDRESS]',
      description: `${setupHelp}\nReads a token from stdin, as "token create" prints it.`,
      examples: [{ line: 'fleetctl cluster join --store', about: 'One of the three machines that keep the store' }],
      flags: joinFlags,
      argsMax: 1,
      errorPrefix: 'Error with "cluster join": ',
      run: join,
    }),
    defineRootOnlySubcommand({
      name: 'rotate-ca',
      summary: 'Give the cluster a new authority, and each machine a new certificate',
      description: 'Run it on the first machine, while the cluster runs. Needs root.',
      flags: rotateFlags,
      argsMax: 0,
      errorPrefix: 'Error with "cluster rotate-ca": ',
      run: rotateCa,
    }),
  ],
}

/** Reads the machine's ID, from `--machine-id` or /etc/machine-id, and its fleet.conf. */
async function readMachine({ host }: CommandContext, flags: FlagValues<typeof initFlags>) {
  const machine = flags.machineId || ((await host.machineId()) ?? '')
  if (!/^[0-9a-f]{32}$/.test(machine)) {
    const hint = 'it has 32 hex digits, as in /etc/machine-id; or give --machine-id as fleetd has it'
    throw settingsError(`"${machine}" is not the ID of a machine`, hint)
  }
  return { machine, folders: resolveMachineDataPaths(flags.dir), conf: await openFleetConf(flags.config) }
}

const nothingChanged = (message: string, remedy: string) => settingsError(message, `nothing was changed; ${remedy}`)

/** The fleet.conf keys that these commands write. They refuse to run if any is set already. */
const writtenKeys = ['store_dir', 'store_listen', 'peers', 'peer_address', 'join_listen', 'etcd_servers']

/** The machine's three listeners, on consecutive ports: store clients, store peers and join requests. */
function urlsAt(address: string, firstPort: number) {
  const host = address.includes(':') ? `[${address}]` : address
  const urlOf = (port: number): string => `https://${host}:${port}`
  return { client: urlOf(firstPort), peer: urlOf(firstPort + 1), joins: urlOf(firstPort + 2) }
}

/** Enables the audit log, unless fleet.conf sets `audit_log` already. */
const auditLogOf = (conf: FleetConf, { auditLog }: MachineDataPaths) =>
  conf.get('audit_log') === undefined ? { audit_log: auditLog } : {}

const toBeginAnew = 'To leave its cluster and delete its data: apt-get purge cluster, then install it again'

/** Fails if fleet.conf configures a store already, or if fleetd is running and so would keep using its old store. */
async function refuseOtherStore({ runProgram, signal }: CommandContext, path: string, conf: FleetConf): Promise<void> {
  const taken = writtenKeys.find((key) => conf.get(key) !== undefined)
  if (taken !== undefined)
    throw settingsError(`${path} sets ${taken} already`, 'remove that line, and try again; nothing was changed')
  if (path !== machineDirectoryFlags.config.default) return
  if ((await runProgram(['systemctl', '--quiet', 'is-active', 'fleetd.service'], signal)) !== 0) return
  throw nothingChanged(
    'fleetd runs already, and would go on with the store that it has',
    'try again after "systemctl disable --now fleetd.socket fleetd kvd". The units that it has now will end',
  )
}

async function init(context: CommandContext, { flags, args: [given] }: Invocation<typeof initFlags>): Promise<number> {
  const { machine, folders, conf } = await readMachine(context, flags)
  if (conf.get('trust_dir') !== undefined)
    throw nothingChanged('this machine is in a cluster already', `see trust_dir in ${flags.config}. ${toBeginAnew}`)
  await refuseOtherStore(context, flags.config, conf)
  const address = await chooseHostAddress(given ?? conf.get('public_ip'))
  const { client, peer, joins } = urlsAt(address, flags.port)
  const { request } = await createMachineCsr(machine, folders)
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

/** Lifetime of the first certificate. fleetd renews it at start, with the configured `certificate_life`. */
const briefMs = 30_000

async function join(
  context: CommandContext,
  { flags, args: [address] }: Invocation<typeof joinFlags>,
): Promise<number> {
  if (address !== undefined && !isIpAddress(address))
    throw settingsError(
      `"${address.replace(/#.*/s, '#…')}" is not an IP address`,
      'leave it out, or name the address of this machine that the others use; the token is asked for',
    )
  const { machine, folders, conf } = await readMachine(context, flags)
  const [hasJoined, keptStore] = [conf.get('trust_dir') !== undefined, conf.get('store_dir') !== undefined]
  const keepsStore = keptStore || flags.store
  if (!hasJoined) await refuseOtherStore(context, flags.config, conf)
  // Read the token from stdin: every user of the machine can read argv.
  const token = readJoinToken(await context.ask('Paste the token:\n'))
  if (keepsStore && token.role !== 'member')
    throw nothingChanged(
      'this token is not for machines that keep the store',
      'make one with "fleetctl token create --store"',
    )
  if (hasJoined && (await isTokenForOtherCluster(folders, token, context.clock.nowMs())))
    throw nothingChanged(
      `this machine is in another cluster than ${token.url}, or the token is from before "cluster rotate-ca"`,
      `try a new token first. Only one machine runs "cluster init". ${toBeginAnew}`,
    )
  // The machine that holds the CA must not rejoin: its new certificate would lack the address given to `cluster init`.
  if (hasJoined && existsSync(folders.authority))
    throw nothingChanged(
      'this machine has the authority of the cluster',
      'paste the line on the machine that is to join',
    )
  const { keyText, request } = await createMachineCsr(machine, folders)
  const joined = await joinCluster(token, { machine, request }, address)
  await writeMachineCredentials(folders, joined)
  if (hasJoined && keepsStore === keptStore) {
    context.io.stdout.write('This machine has a new certificate. Its configuration stays as it is.\n')
    return exitCodes.done
  }
  const tls = { ca: joined.authorities, crl: joined.revoked, cert: joined.certificate, key: keyText }
  const { client, peer } = urlsAt(joined.address, flags.port)
  const { peerUrls, clientUrls } = await joinAndListMembers(joined.store[0], tls, keepsStore ? peer : undefined)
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

const rotationSteps = { prepare: 'Machines learn the new authority.', sign: 'Machines get new certificates.' }

/** Creates a new CA, and waits while fleetd distributes it to all machines. */
async function rotateCa(
  { io, clock, signal }: CommandContext,
  { flags }: Invocation<typeof rotateFlags>,
): Promise<number> {
  const folders = resolveMachineDataPaths(flags.dir)
  const options = { storage: createFileCredentialStorage(folders), timeoutMs: flags.timeout * 1000, clock, signal }
  for await (const event of rotateClusterAuthority(await openLocalClusterCa(folders), options)) {
    if (event.kind === 'step') io.stderr.write(`${rotationSteps[event.step]}\n`)
    else if (event.kind === 'finished') {
      io.stdout.write(`The cluster has a new authority, for these machines:\n${renderMachines(event.machines)}`)
      io.stdout.write(`Old tokens and old copies of ${folders.authority} no longer work. Make a new copy.\n`)
      return exitCodes.done
    } else {
      const remedy =
        event.pending.length === 0
          ? 'Check that fleetd runs on this machine and reaches the store.\n'
          : `Start these machines, or shut them out with "fleetctl machine revoke":\n${renderMachines(event.pending)}`
      io.stderr.write(`The rotation is not finished. It goes on by itself.\n${remedy}`)
    }
  }
  return signal.aborted ? exitCodes.interrupted : exitCodes.failed
}

const renderMachines = (all: readonly MachineCertificate[]): string =>
  renderLines(all.map(({ machine, certificate }) => `  ${machine} ${certificate.extensions.subjectAltName[0]?.value}`))

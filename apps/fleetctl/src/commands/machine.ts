/** `fleetctl machine`: adds, revokes, replaces and readdresses machines, and lists their certificates. Not in the original. */

import { type CommandGroup, confirm, confirmationFlags, exitCodes, type Preview, stringFlag } from '@cluster/cli'
import {
  type CertifiedMachines,
  findCertifiedMachines,
  formatUtcMinute,
  isMachineUp,
  machineLabel,
  readCertifiedMachines,
  revokeMachines,
  runOperation,
} from '@cluster/fleet-ops/internal'
import type { CommandContext, FleetContext } from '../context.ts'
import { machineCompletionArgs, tableFlags, timeoutFlag, timeoutMsOf } from '../flags.ts'
import { defineFleetSubcommand } from '../fleet-command.ts'
import { joinLine } from '../print/join-line.ts'
import {
  printDone,
  printErrorLines,
  printList,
  printStderr,
  printUsage,
  refusal,
  unwrapOrThrow,
} from '../print/messages.ts'
import { defineLocalSubcommand, machineFlags, setUp } from '../setup/local-command.ts'
import { add } from '../setup/ssh-commands.ts'
import { describeExposedSecrets } from '../shared/exposed-secrets.ts'
import { describeHomesOn, describeSnapshotsOf } from '../shared/homes.ts'
import { forget } from './machine-forget.ts'
import { label } from './machine-label.ts'

const revocationFlags = { ...confirmationFlags, timeout: timeoutFlag(120) }

/** The IDs of the tokens that the CA cancels with these machines, and with which other machines could still have joined. */
async function findOpenTokens({ fleet, signal }: FleetContext, ids: readonly string[]): Promise<readonly string[]> {
  // The list is only printed, so its failure must not delay a revocation.
  const tokens = await fleet.listJoinTokens(signal).catch(() => [])
  return tokens
    .filter(({ machines, usesMax }) => machines.length < usesMax && machines.some((id) => ids.includes(id)))
    .map(({ id }) => id)
}

/** Warns of the data on these machines, and returns the preview of their revocation. */
async function previewRevocation(
  context: FleetContext,
  ids: readonly string[],
  { machines }: CertifiedMachines,
  token = '',
): Promise<Preview> {
  printStderr(context, ...(await describeHomesOn(context, ids, machines)))
  const effects = ids.map(
    (id) => `Revokes ${machineLabel(id, machines)}${isMachineUp(machines.get(id)) ? ', which is still up' : ''}.`,
  )
  const tokens = new Set([token, ...(await findOpenTokens(context, ids))].filter(Boolean))
  return {
    effects: [...Array.from(tokens, (id) => `Cancels the token ${id}.`), ...effects],
    question: 'A revocation cannot be undone. Revoke?',
  }
}

/** Revokes machines, and waits until the cluster has confirmed it. Returns the exit code. */
async function revokeAndReport(
  context: FleetContext,
  ids: readonly string[],
  { certificates, machines }: CertifiedMachines,
  keep: 'nothing' | 'identity',
  timeoutMs: number | undefined,
): Promise<number> {
  const { io } = context
  const namesOf = (some: readonly string[]): string => some.map((id) => machineLabel(id, machines)).join(', ')
  const running = [...machines.keys()].filter((id) => ids.includes(id) && isMachineUp(machines.get(id)))
  const tokens = await findOpenTokens(context, ids)
  const { isDone, pending } = await runOperation(revokeMachines(context, ids, { keep, timeoutMs }), ({ message }) =>
    printStderr(context, `Waiting: ${message}`),
  )
  const members = certificates.flatMap(({ machineId, role }) =>
    role === 'member' && ids.includes(machineId) ? machineId : [],
  )
  // After the wait, because a machine can get further grants until the store refuses it.
  const exposed = [
    ...tokens.map(
      (id) => `Token ${id} cancelled. Machines that have yet to join need a new one: fleetctl token create`,
    ),
    ...(await describeExposedSecrets(context, { ids, names: namesOf(ids), hasMember: members.length > 0 })),
    ...(await describeSnapshotsOf(context, ids, namesOf(ids))),
  ]
  if (!isDone)
    return printErrorLines(
      context,
      'The revocation is stored, but not confirmed yet. It continues by itself; see: fleetctl status',
      ...exposed,
    )
  for (const id of ids)
    (keep === 'nothing' ? io.stdout : io.stderr).write(`Machine ${machineLabel(id, machines)} revoked\n`)
  if (pending.length > 0)
    printStderr(
      context,
      `Not confirmed by ${namesOf(pending)}. A machine that is down learns of the revocation when it starts.`,
    )
  if (running.length > 0)
    printStderr(context, 'Switch off a revoked machine that still runs: it keeps running its units.')
  if (members.length > 0)
    printStderr(
      context,
      `A member has the keys of the CA, of backups and of secrets. If the disk of ${namesOf(members)} may have been stolen${keep === 'identity' ? ', run this after its replacement has joined' : ''}:`,
      '  fleetctl cluster rotate-ca; fleetctl backup key --new > backup.key',
      ...((await context.fleet.store(context.signal).catch(() => undefined))?.isExternal
        ? [
            'It can also write to etcd. Give the other members new etcd credentials, and make etcd refuse the old credentials.',
          ]
        : []),
    )
  printStderr(context, ...exposed)
  return exitCodes.done
}

const revoke = defineFleetSubcommand('machine', {
  name: 'revoke',
  summary: 'Remove machines from the cluster permanently',
  usage: 'MACHINE... | --token ID',
  description:
    'For a machine that was stolen or is gone: all others refuse its certificate within seconds, its units move, and what it\n' +
    'has left in the store is removed. Name it by its host name, its ID, or the address in its certificate.\n' +
    'It cancels the join tokens that the machine has used, and prints the secrets that it has ever had, and its snapshots.',
  examples: [
    { line: 'fleetctl machine revoke m3', about: 'This machine' },
    { line: 'fleetctl machine revoke --token 9f3a01c2', about: 'All machines that joined with a leaked token' },
  ],
  flags: {
    token: stringFlag({ placeholder: 'ID', help: 'Cancel this token, and revoke all machines that joined with it' }),
    ...revocationFlags,
  },
  completionsFrom: machineCompletionArgs,
  run: async (context, { args, flags }) => {
    const { token } = flags
    if ((token === '') === (args.length === 0))
      return printUsage(context, 'Name machines, or a token', 'machine revoke m3')
    if (!/^([\da-f]{8})?$/.test(token))
      return printUsage(context, 'The ID of a token has 8 hex digits', 'machine certificates')
    const choose = ({ machines, certificates }: CertifiedMachines) =>
      token === ''
        ? unwrapOrThrow('Nothing done: ', findCertifiedMachines(args, machines))
        : certificates.flatMap((one) => (one.token === token ? one.machineId : []))
    const before = await readCertifiedMachines(context)
    const ended = await confirm(context, flags, await previewRevocation(context, choose(before), before, token))
    if (ended !== undefined) return ended
    const isCancelled = token !== '' && (await context.fleet.cancelJoinToken(token, context.signal)) === 'done'
    if (isCancelled) context.io.stdout.write(`Token ${token} cancelled\n`)
    // More machines may have joined with the token until now.
    const certified = token === '' ? before : await readCertifiedMachines(context)
    const ids = choose(certified)
    if (ids.length > 0) return await revokeAndReport(context, ids, certified, 'nothing', timeoutMsOf(flags))
    if (isCancelled) return exitCodes.done
    throw refusal(`Nothing done: no machine joined with token ${token}; see: fleetctl machine certificates`)
  },
})

const replace = defineFleetSubcommand('machine', {
  name: 'replace',
  summary: 'Revoke a machine, and print the join line for its replacement',
  usage: 'MACHINE',
  description:
    'The new machine gets the role, ID and labels of the old machine, and the units that require them. The line is valid for a day.',
  examples: [{ line: 'fleetctl machine replace m3', about: 'Its disk is lost, or it was reinstalled' }],
  flags: revocationFlags,
  completionsFrom: machineCompletionArgs,
  argsMax: 1,
  run: async (context, { args, flags }) => {
    if (args.length === 0) return printUsage(context, 'Name a machine', 'machine replace m3')
    const certified = await readCertifiedMachines(context)
    const found = findCertifiedMachines(args, certified.machines)
    if (!found.ok) throw refusal(`Nothing done: ${found.error}`, 'If the machine is revoked already, give its full ID.')
    const replaces = [...found.value]
    const ended = await confirm(context, flags, await previewRevocation(context, replaces, certified))
    if (ended !== undefined) return ended
    const exit = await revokeAndReport(context, replaces, certified, 'identity', timeoutMsOf(flags))
    if (exit !== exitCodes.done) return exit
    const token = await context.fleet.createJoinToken({ minutes: 24 * 60, uses: 1, replaces }, context.signal)
    printStderr(context, 'Paste this line on the new machine:')
    return printDone(context, joinLine(token))
  },
})

const readdress = defineLocalSubcommand('machine', {
  name: 'readdress',
  summary: 'Update the address of this machine',
  usage: '[--members ADDRESS,...] [ADDRESS]',
  description:
    'Run it as root on the machine whose address has changed. It gets a new certificate, and fleetd restarts. Units keep running.',
  examples: [
    { line: 'fleetctl machine readdress', about: 'This machine has moved' },
    {
      line: 'fleetctl machine readdress --members 10.1.0.11,10.1.0.12,10.1.0.13',
      about: 'All members have new addresses: run this on each member',
    },
  ],
  flags: {
    ...machineFlags,
    members: stringFlag({ placeholder: 'ADDRESS,...', help: 'The new addresses of all members' }),
  },
  argsMax: 1,
  run: (context, { flags, args: [address] }) =>
    setUp(context, flags, { kind: 'readdress', address, members: flags.members.split(',').filter(Boolean) }),
})

const certificates = defineFleetSubcommand('machine', {
  name: 'certificates',
  summary: 'List every machine that holds a certificate, with the token by which it joined',
  flags: tableFlags,
  argsMax: 0,
  run: async ({ io, fleet, signal }, { flags }) => {
    const json = await fleet.certificates(signal)
    const rows = json.map(({ machineId, hostName, address, role, joinedAt, token, notAfter }) => {
      const joined = joinedAt && formatUtcMinute(joinedAt)
      return [machineId, hostName, address, role, joined, token, formatUtcMinute(notAfter)].map((cell) => cell || '-')
    })
    const heading = ['MACHINE', 'NAME', 'ADDRESS', 'ROLE', 'JOINED', 'TOKEN', 'EXPIRES']
    return printList({ io }, flags, { heading, rows, json })
  },
})

export const command: CommandGroup<CommandContext> = {
  examples: [
    { line: 'fleetctl machine add root@d', about: 'Add a machine over ssh' },
    { line: 'fleetctl machine label m2 disk=ssd', about: 'Set a label' },
    { line: 'fleetctl machine revoke m3', about: 'Remove a machine permanently' },
  ],
  subcommands: [add, label, revoke, replace, readdress, certificates, forget],
}

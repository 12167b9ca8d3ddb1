/** `fleetctl cluster`: makes, joins, restores and repairs a cluster, and renews its certificates. Not in the original. */

import {
  booleanFlag,
  type CommandGroup,
  confirm,
  confirmationFlags,
  exitCodes,
  type FlagValues,
  stringFlag,
} from '@cluster/cli'
import { machineLabel, readCertifiedMachines, renewCertificates, rotateAuthority } from '@cluster/fleet-ops/internal'
import type { CommandContext } from '../context.ts'
import { timeoutFlag, timeoutMsOf } from '../flags.ts'
import { defineFleetSubcommand } from '../fleet-command.ts'
import { printDone, printErrorLines, printStderr, printUsage } from '../print/messages.ts'
import { defineLocalSubcommand, machineFlags, setUp } from '../setup/local-command.ts'
import type { SetupFlags } from '../setup/run-setup.ts'
import { create, upgrade } from '../setup/ssh-commands.ts'

const addressHelp = 'ADDRESS is where other machines reach this one; name it if there are several.'

const timeoutFlags = { timeout: timeoutFlag(120) }

const etcdFlags = {
  etcd: stringFlag({ placeholder: 'URLS', help: 'Keep the store in this etcd: its client URLs, with commas' }),
  etcdCaFile: stringFlag({ placeholder: 'FILE', help: "The CA of etcd's certificates" }),
  etcdCertFile: stringFlag({ placeholder: 'FILE', help: 'A client certificate for etcd' }),
  etcdKeyFile: stringFlag({ placeholder: 'FILE', help: 'The key of that certificate' }),
  etcdUser: stringFlag({ placeholder: 'NAME', help: 'A user of etcd; the password is read from stdin' }),
}

/** Runs `init` or `migrate` with the etcd that the flags name. */
function setUpStore(
  context: CommandContext,
  flags: SetupFlags & FlagValues<typeof etcdFlags>,
  kind: 'init' | 'migrate',
  address?: string,
) {
  const { etcdCaFile, etcdCertFile, etcdKeyFile, etcdUser } = flags
  const example = `cluster ${kind} --etcd https://10.0.0.5:2379 --etcd-ca-file ca.crt --etcd-cert-file a.crt --etcd-key-file a.key`
  const servers = flags.etcd === '' ? [] : flags.etcd.split(',')
  const invalid = servers.find((url) => !/^https?:\/\/[\w.:[\]-]+\/?$/.test(url))
  if (invalid !== undefined) return printUsage(context, `--etcd: "${invalid}" is not a client URL`, example)
  if (servers.length === 0 && (etcdCaFile || etcdCertFile || etcdKeyFile || etcdUser))
    return printUsage(context, 'The options for etcd need --etcd', example)
  if ((etcdCertFile === '') !== (etcdKeyFile === ''))
    return printUsage(context, 'Give both --etcd-cert-file and --etcd-key-file', example)
  if (etcdUser.includes(':'))
    return printUsage(context, '--etcd-user takes only the name; the password is read from stdin')
  const [caFile, certFile, keyFile, username] = [etcdCaFile, etcdCertFile, etcdKeyFile, etcdUser].map(
    (text) => text || undefined,
  )
  const etcd = servers.length === 0 ? undefined : { servers, caFile, certFile, keyFile, username }
  return setUp(context, flags, { kind, address, etcd })
}

const init = defineLocalSubcommand('cluster', {
  name: 'init',
  summary: 'Make this machine the first of a new cluster',
  usage: '[--etcd URLS] [ADDRESS]',
  description:
    "Makes the cluster's CA and this machine's certificate, and writes the configuration of fleetd. Needs root.\n" +
    `A machine that runs alone with kvd keeps its units and keys.\n${addressHelp}`,
  examples: [
    { line: 'fleetctl cluster init', about: 'The first machine' },
    { line: 'fleetctl cluster init 10.0.0.11', about: 'The same, on a machine with several addresses' },
    {
      line: 'fleetctl cluster init --etcd https://10.0.0.5:2379 --etcd-ca-file ca.crt --etcd-user fleet',
      about: 'The store is in an etcd',
    },
  ],
  flags: { ...machineFlags, ...etcdFlags },
  argsMax: 1,
  run: async (context, { flags, args: [address] }) => await setUpStore(context, flags, 'init', address),
})

const migrate = defineLocalSubcommand('cluster', {
  name: 'migrate',
  summary: 'Move the store into an etcd, or into the members, while units run',
  usage: '[--etcd URLS] [ADDRESS] | --finish',
  description:
    'Run it on one member, or on one machine of a classic cluster, which gets members and a CA. It prints how the other\n' +
    'machines follow. No unit is placed or moved until --finish. Needs root.',
  examples: [
    {
      line: 'fleetctl cluster migrate --etcd https://10.0.0.5:2379 --etcd-ca-file ca.crt --etcd-user fleet',
      about: 'Into an etcd',
    },
    { line: 'fleetctl cluster migrate', about: 'Into the members' },
    { line: 'fleetctl cluster migrate --finish', about: 'When the other machines use the new store' },
  ],
  flags: {
    ...machineFlags,
    ...confirmationFlags,
    ...etcdFlags,
    finish: booleanFlag({ help: 'End the migration, so that the cluster places and moves units again' }),
    force: booleanFlag({
      help: 'With --finish: finish even if some machines do not use the new store; their units move',
    }),
  },
  argsMax: 1,
  run: async (context, { flags, args: [address] }) =>
    flags.finish
      ? await setUp(context, flags, { kind: 'finish-migration', isForced: flags.force })
      : await setUpStore(context, flags, 'migrate', address),
})

/** `join` does not wait for fleetd. */
const { timeout: _, ...joinFlags } = machineFlags

const join = defineLocalSubcommand('cluster', {
  name: 'join',
  summary: 'Let this machine join a cluster',
  usage: '[--store] [ADDRESS]',
  description:
    'Reads a token from stdin, as "token create" prints it. Checks the ports in both directions, gets a certificate, and\n' +
    `writes the configuration of fleetd. Needs root; start fleetd next.\n${addressHelp}`,
  examples: [{ line: 'fleetctl cluster join --store', about: 'One of the three machines that keep the store' }],
  flags: {
    ...joinFlags,
    store: booleanFlag({ help: 'Join as a member of the store; fails with a token for agents' }),
    force: booleanFlag({
      help: 'Join even if the cluster has an unknown CA, as after a restore from an old backup',
    }),
  },
  argsMax: 1,
  run: (context, { flags, args: [address] }) =>
    setUp(context, flags, { kind: 'join', address, needsStore: flags.store, isForced: flags.force }),
})

const restore = defineLocalSubcommand('cluster', {
  name: 'restore',
  summary: 'Make this machine the first member of the cluster in a backup',
  usage: '[--key-file FILE] BACKUP [ADDRESS]',
  description:
    'Restores the store and the CA, revokes the former members, starts fleetd, and prints the join command with which new machines\n' +
    `replace the other members. Needs root.\n${addressHelp}`,
  examples: [{ line: 'fleetctl cluster restore --key-file backup.key cluster.backup', about: 'On a new machine' }],
  flags: {
    ...machineFlags,
    ...confirmationFlags,
    keyFile: stringFlag({ placeholder: 'FILE', help: 'What "fleetctl backup key" printed; default: ask for it' }),
    allowOldKey: booleanFlag({ help: 'Accept a backup that was made with a key that has been replaced since' }),
    force: booleanFlag({ help: 'Restore even if this machine is in a cluster; its data is moved aside' }),
  },
  argsMax: 2,
  run: async (context, { flags, args: [file, address] }) =>
    file === undefined
      ? printUsage(context, 'Name a backup', 'cluster restore --key-file backup.key cluster.backup')
      : await setUp(context, flags, {
          kind: 'restore',
          backupFile: file,
          keyFile: flags.keyFile || undefined,
          address,
          allowsOldKey: flags.allowOldKey,
          isForced: flags.force,
        }),
})

const rejoin = defineLocalSubcommand('cluster', {
  name: 'rejoin',
  summary: "Replace this member's copy of the store with a new copy from the other members",
  description:
    'For a member whose copy is lost, damaged or outdated. The old copy is moved aside, and units keep running. Needs root.',
  flags: { ...machineFlags, ...confirmationFlags },
  argsMax: 0,
  run: (context, { flags }) => setUp(context, flags, { kind: 'rejoin' }),
})

const recover = defineLocalSubcommand('cluster', {
  name: 'recover',
  summary: 'Continue with this member alone, when most members are permanently lost',
  description:
    'Writes that this member never got are lost. The command fails if the other members have a quorum, or if a member that\n' +
    'runs has more data. Needs root.',
  flags: { ...machineFlags, ...confirmationFlags },
  argsMax: 0,
  run: (context, { flags }) => setUp(context, flags, { kind: 'recover' }),
})

const renew = defineFleetSubcommand('cluster', {
  name: 'renew',
  summary: 'Give each machine a new certificate now',
  description: 'Certificates are renewed without this command, too. No unit and no fleetd restarts.',
  flags: timeoutFlags,
  argsMax: 0,
  run: async (context, { flags }) => {
    const { certificates, machines } = await readCertifiedMachines(context)
    const { isDone, pending } = await renewCertificates(context, { timeoutMs: timeoutMsOf(flags) })
    const names = pending.map((id) => machineLabel(id, machines)).join(', ')
    if (!isDone)
      return printErrorLines(context, `These machines have no new certificate yet: ${names}`, 'See: fleetctl status')
    const renewed = certificates.length - pending.length
    printDone(context, `${renewed} of ${certificates.length} machines have a new certificate.`)
    if (pending.length > 0)
      printStderr(context, `These machines are down, and get a new certificate when they return: ${names}`)
    return exitCodes.done
  },
})

const rotateCa = defineFleetSubcommand('cluster', {
  name: 'rotate-ca',
  summary: 'Give the cluster a new CA, and each machine a new certificate',
  description: 'Cancels all join tokens. The cluster keeps working, and each step waits for every machine.',
  flags: { ...confirmationFlags, ...timeoutFlags },
  argsMax: 0,
  run: async (context, { flags }) => {
    const effects = ['Replaces the CA and every certificate, and cancels all join tokens.']
    const ended = await confirm(context, flags, { effects, question: 'Rotate the CA?' })
    if (ended !== undefined) return ended
    printStderr(context, 'Machines learn the new CA, get new certificates, and then forget the old CA.')
    const { isDone, hasBegun, pending } = await rotateAuthority(context, { timeoutMs: timeoutMsOf(flags) })
    const { certificates, machines } = await readCertifiedMachines(context)
    const lineOf = (id: string): string =>
      `  ${id} ${machines.get(id)?.primaryIp} ${machines.get(id)?.hostName ?? ''}`.trimEnd()
    if (!isDone) {
      const remedy =
        pending.length === 0 ? [] : ['Start these machines, or revoke them with "fleetctl machine revoke":']
      return printErrorLines(
        context,
        hasBegun
          ? 'The rotation is not finished. It continues by itself; if you revoke a member meanwhile, run this command again.'
          : 'No new rotation has begun, because an earlier rotation is not finished. When it can finish, run this command again.',
        ...remedy,
        ...pending.map(lineOf),
      )
    }
    const valid = certificates.filter(({ notAfter }) => Date.parse(notAfter) > context.clock.nowMs())
    const lines = ['The cluster has a new CA, for these machines:', ...valid.map(({ machineId }) => lineOf(machineId))]
    context.io.stdout.write(
      `${lines.join('\n')}\nRevoke any machine that you do not know. Older backups contain the old CA.\n`,
    )
    printStderr(
      context,
      'Computers that ran no fleetctl command during the rotation must log in again.',
      'On each of them, paste the line that an admin prints with "fleetctl auth login-line USER".',
    )
    return exitCodes.done
  },
})

export const command: CommandGroup<CommandContext> = {
  description:
    'The first machine, and those that join with --store, are members: they keep the store and the CA. Use one or three.',
  examples: [
    { line: 'fleetctl cluster create root@a root@b root@c', about: 'From your laptop, over ssh' },
    { line: 'fleetctl cluster init', about: 'Or by hand: the first machine' },
    { line: 'fleetctl cluster join', about: 'Every other machine, with a token from "token create"' },
    { line: 'fleetctl cluster restore cluster.backup', about: 'A new machine, after all were lost' },
  ],
  subcommands: [create, init, join, upgrade, migrate, restore, rejoin, recover, renew, rotateCa],
}

/** `fleetctl machine revoke`: revokes a machine's certificate. Needs the cluster's CA key. Not in the original. */

import { readFile } from 'node:fs/promises'
import { type CommandGroup, exitCodes } from '@cluster/cli'
import { readTlsFiles } from '@cluster/http'
import { readCertificate, readCertificateRole } from '@cluster/pki'
import { type MachineCertificate, waitForRevocation } from '@cluster/trust'
import { createFileCredentialStorage } from '@cluster/trust/files'
import type { CommandContext } from '../context.ts'
import { openFleetConf } from '../files/fleet-conf.ts'
import {
  defineRootOnlySubcommand,
  machineDirectoryFlags,
  openLocalClusterCa,
  resolveMachineDataPaths,
} from '../machines/cluster-files.ts'
import { removeMachineFromStore } from '../machines/store-members.ts'
import { printErrorLines, printFailure, printUsage } from '../print/messages.ts'

/**
 * How long to wait for fleetd to publish the revocation. Allows for an election if the machine was the Raft leader.
 */
const timeoutMs = 30_000

import { forget } from './machine-forget.ts'
import { label } from './machine-label.ts'

const examples = [{ line: 'fleetctl machine revoke 10.0.0.13', about: 'The machine with this address' }]

const revoke = defineRootOnlySubcommand({
  name: 'revoke',
  summary: 'Revoke the certificate of a machine',
  usage: 'MACHINE',
  description:
    'For a machine that was stolen or is gone for good: all others refuse its certificate, within seconds.\n' +
    'Use the first machine, and the ID of the other, the beginning of its ID, or its address.',
  examples,
  flags: machineDirectoryFlags,
  argsMax: 1,
  errorPrefix: 'Error revoking a machine: ',
  run: async (context, { args: [wanted = ''], flags }) => {
    const { io, clock, signal } = context
    if (wanted === '') return printUsage(context, 'Name a machine', 'machine revoke 10.0.0.13')
    const refuse = (why: string): number => printErrorLines(context, `Nothing done: ${why}`)
    const folders = resolveMachineDataPaths(flags.dir)
    const authority = await openLocalClusterCa(folders)
    const [one, ...more] = (await authority.machines()).filter((each) => isMeant(each, wanted))
    if (one === undefined) return refuse(`no machine with a certificate has the ID or address ${wanted}`)
    if (more.length > 0)
      return refuse(`${wanted} stands for several: ${[one, ...more].map(({ machine }) => machine).join(', ')}`)
    const { machine, certificate } = one
    if (readCertificateRole(readCertificate(await readFile(folders.certFile)))?.holder === machine)
      return refuse('this is the machine with the authority of the cluster')

    // Remove the store member before revoking: the store may need that member's vote to commit its removal.
    const store = (await openFleetConf(flags.config)).get('store_listen')
    const leaving =
      store === undefined ? undefined : removeMachineFromStore(store, await readTlsFiles(folders), machine)
    const trouble = await leaving?.catch((error: unknown) => error)
    await authority.revoke(machine)
    if (
      !(await waitForRevocation(certificate, {
        storage: createFileCredentialStorage(folders),
        timeoutMs,
        clock,
        signal,
      }))
    )
      return printErrorLines(
        context,
        `${machine} will be shut out when fleetd runs on this machine and reaches the store.`,
      )
    io.stdout.write(`${machine} is shut out.\n`)
    if (trouble === undefined) return exitCodes.done
    return printFailure(context, 'It may still be a member of the store: ', trouble)
  },
})

export const command: CommandGroup<CommandContext> = { examples, subcommands: [label, forget, revoke] }

const isMeant = ({ machine, certificate }: MachineCertificate, wanted: string): boolean =>
  machine.startsWith(wanted) ||
  certificate.extensions.subjectAltName.some(({ kind, value }) => kind === 'ip' && value === wanted)

/** `fleetctl machine revoke`: shuts a machine out of the cluster. Ours; needs the cluster's authority. */
import { readFile } from 'node:fs/promises'
import { exitCodes, type Invocation } from '@cluster/cli'
import { readTlsFiles } from '@cluster/http'
import { readCertificate, roleOf } from '@cluster/pki'
import { type MachineCertificate, waitForRevocation } from '@cluster/trust'
import { machineStorageOf } from '@cluster/trust/files'
import type { Context } from '../context.ts'
import { openFleetConf } from '../files/fleet-conf.ts'
import { foldersOf, forRoot, openAuthorityHere } from '../machines/cluster-files.ts'
import { removeFromStore } from '../machines/store-members.ts'
import { printFailure } from '../print/failure.ts'

/** fleetd on this machine looks once a second; but if the machine that leaves has led the store, an election comes first. */
const timeoutMs = 30_000

export const run = async (context: Context, { args, flags }: Invocation): Promise<number> => {
  const { io, clock, signal } = context
  const [word, wanted = '', ...others] = args
  if (word !== 'revoke' || wanted === '' || others.length > 0) {
    io.stderr.write('Say revoke and a machine\nExample: fleetctl machine revoke 10.0.0.13\n')
    return exitCodes.usage
  }
  const refuse = (why: string): number => {
    io.stderr.write(`Nothing done: ${why}\n`)
    return exitCodes.failed
  }
  try {
    const folders = foldersOf(flags)
    const authority = await openAuthorityHere(folders)
    const [one, ...more] = (await authority.machines()).filter((each) => isMeant(each, wanted))
    if (one === undefined) return refuse(`no machine with a certificate has the ID or address ${wanted}`)
    if (more.length > 0)
      return refuse(`${wanted} stands for several: ${[one, ...more].map(({ machine }) => machine).join(', ')}`)
    const { machine, certificate } = one
    if (roleOf(readCertificate(await readFile(folders.certFile)))?.holder === machine)
      return refuse('this is the machine with the authority of the cluster')

    // First: without its certificate, it could not confirm that it leaves, and the store may need that.
    const store = (await openFleetConf(flags.text('config'))).get('store_listen')
    const leaving = store === undefined ? undefined : removeFromStore(store, await readTlsFiles(folders), machine)
    const trouble = await leaving?.catch((error: unknown) => error)
    await authority.revoke(machine)
    if (!(await waitForRevocation(certificate, { storage: machineStorageOf(folders), timeoutMs, clock, signal }))) {
      io.stderr.write(`${machine} will be shut out when fleetd runs on this machine and reaches the store.\n`)
      return exitCodes.failed
    }
    io.stdout.write(`${machine} is shut out.\n`)
    return trouble === undefined
      ? exitCodes.done
      : printFailure(context, 'It may still be a member of the store: ', trouble)
  } catch (error) {
    return printFailure(context, 'Error revoking a machine: ', forRoot(error))
  }
}

const isMeant = ({ machine, certificate }: MachineCertificate, wanted: string): boolean =>
  machine.startsWith(wanted) ||
  certificate.extensions.subjectAltName.some(({ kind, value }) => kind === 'ip' && value === wanted)

/** `fleetctl cluster rotate-ca`: creates a new CA, and waits while fleetd distributes it to all machines. */

import { exitCodes, type FlagValues } from '@cluster/cli'
import { type MachineCertificate, rotateClusterAuthority } from '@cluster/trust'
import { machineStorageOf } from '@cluster/trust/files'
import type { Context } from '../context.ts'
import { type clusterFileFlags, clusterFoldersIn, openLocalAuthority } from './cluster-files.ts'

const steps = { prepare: 'Machines learn the new authority.', sign: 'Machines get new certificates.' } as const

export async function rotateAuthority(
  { io, clock, signal }: Context,
  flags: FlagValues<typeof clusterFileFlags> & { readonly timeout: number },
): Promise<number> {
  const folders = clusterFoldersIn(flags.dir)
  const authority = await openLocalAuthority(folders)
  const options = { storage: machineStorageOf(folders), timeoutMs: flags.timeout * 1000, clock, signal }
  for await (const event of rotateClusterAuthority(authority, options)) {
    if (event.kind === 'step') io.stderr.write(`${steps[event.step]}\n`)
    else if (event.kind === 'finished') {
      io.stdout.write(`The cluster has a new authority, for these machines:\n${linesOf(event.machines)}`)
      io.stdout.write(`Old tokens and old copies of ${folders.authority} no longer work. Make a new copy.\n`)
      return exitCodes.done
    } else {
      const remedy =
        event.pending.length === 0
          ? 'Check that fleetd runs on this machine and reaches the store.\n'
          : `Start these machines, or shut them out with "fleetctl machine revoke":\n${linesOf(event.pending)}`
      io.stderr.write(`The rotation is not finished. It goes on by itself.\n${remedy}`)
    }
  }
  return signal.aborted ? exitCodes.interrupted : exitCodes.failed
}

const linesOf = (machines: readonly MachineCertificate[]): string =>
  machines
    .map(({ machine, certificate }) => `  ${machine} ${certificate.extensions.subjectAltName[0]?.value}\n`)
    .join('')

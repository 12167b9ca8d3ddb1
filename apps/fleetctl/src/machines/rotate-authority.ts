/** `fleetctl cluster rotate-ca`: makes the next authority, and watches fleetd bring it to all machines. */
import { readFile } from 'node:fs/promises'
import { exitCodes, type FlagValues } from '@cluster/cli'
import type { MachineCertificate } from '@cluster/pki'
import type { Context } from '../context.ts'
import { foldersOf, openAuthorityHere } from './cluster-files.ts'

const steps = { prepare: 'Machines learn the new authority.', sign: 'Machines get new certificates.' } as const

export async function rotateAuthority({ io, clock, signal }: Context, flags: FlagValues): Promise<number> {
  const folders = foldersOf(flags)
  const authority = await openAuthorityHere(folders)
  const untilMs = clock.monotonicMs() + flags.number('timeout') * 1000
  await authority.beginRotation()
  let told: string | undefined
  for (;;) {
    const rotation = await authority.rotation()
    if (rotation === undefined && (await readFile(folders.caFile, 'utf8')) === authority.certificate.pem) break
    if (rotation !== undefined && rotation.step !== told) io.stderr.write(`${steps[rotation.step]}\n`)
    told = rotation?.step
    if (signal.aborted || clock.monotonicMs() > untilMs) {
      const awaited = (await authority.machines()).filter(({ machine }) => rotation?.awaited.includes(machine))
      const remedy =
        awaited.length === 0
          ? 'Check that fleetd runs on this machine and reaches the store.\n'
          : `Start these machines, or shut them out with "fleetctl machine revoke":\n${linesOf(awaited)}`
      io.stderr.write(`The rotation is not finished. It goes on by itself.\n${remedy}`)
      return signal.aborted ? exitCodes.interrupted : exitCodes.failed
    }
    await clock.sleep(200, signal)
  }
  const machines = (await authority.machines()).filter(({ certificate }) => +certificate.notAfter > clock.nowMs())
  io.stdout.write(`The cluster has a new authority, for these machines:\n${linesOf(machines)}`)
  io.stdout.write(`Old tokens and old copies of ${folders.authority} no longer work. Make a new copy.\n`)
  return exitCodes.done
}

const linesOf = (machines: readonly MachineCertificate[]): string =>
  machines
    .map(({ machine, certificate }) => `  ${machine} ${certificate.extensions.subjectAltName[0]?.value}\n`)
    .join('')

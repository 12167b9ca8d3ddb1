/** The certificates that machines say they have, for the API. Those that were shut out are not among them. */
import { readFile } from 'node:fs/promises'
import type { Keyspace, ListCertificates } from '@cluster/fleet'
import type { Kv } from '@cluster/kv'
import {
  type Certificate,
  type MachineFiles,
  namesIssuer,
  readCertificate,
  readCertificates,
  readRevocationLists,
} from '@cluster/pki'
import type { Clock } from '@cluster/prelude'

export type MachineCertificatesOptions = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly machine: string
  readonly files: MachineFiles
  /** How long new certificates are good. */
  readonly lifetimeMs: number
  readonly clock: Clock
}

export const machineCertificates =
  ({ kv, keyspace, machine, files, lifetimeMs, clock }: MachineCertificatesOptions): ListCertificates =>
  async (signal) => {
    const prefix = `${keyspace.trust}/machines`
    const { entries } = await kv.range(prefix, signal)
    const texts = new Map(entries.map(({ key, value }) => [key.slice(prefix.length + 1), String(value)]))
    texts.set(machine, await readFile(files.certFile, 'utf8'))
    const authorities = readCertificates(await readFile(files.caFile))
    const lists = readRevocationLists(await readFile(files.crlFile))
    // The list of an authority goes when that is replaced.
    const counts = (one: Certificate): boolean =>
      authorities.some((authority) => namesIssuer(one, authority)) &&
      !lists.some(({ revoked }) => revoked.has(one.serial))
    return [...texts].flatMap(([machineId, text]) => {
      const certificate = certificateIn(text)
      if (certificate === undefined || !counts(certificate)) return []
      const { notAfter } = certificate
      // Renewal begins when a third of the life is left.
      return [{ machineId, notAfter: notAfter.toISOString(), isOverdue: +notAfter - clock.nowMs() < lifetimeMs / 4 }]
    })
  }

/** A machine can have written anything. */
function certificateIn(text: string): Certificate | undefined {
  try {
    return readCertificate(text)
  } catch {
    return undefined
  }
}

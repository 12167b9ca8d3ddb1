/** The certificates that machines say they have, for the API. */
import { readFile } from 'node:fs/promises'
import type { Keyspace, ListCertificates } from '@cluster/fleet'
import type { Kv } from '@cluster/kv'
import { readCertificate } from '@cluster/pki'
import type { Clock } from '@cluster/prelude'

export type MachineCertificatesOptions = {
  readonly kv: Kv
  readonly keyspace: Keyspace
  readonly machine: string
  readonly certFile: string
  /** How long new certificates are good. */
  readonly lifetimeMs: number
  readonly clock: Clock
}

export const machineCertificates =
  ({ kv, keyspace, machine, certFile, lifetimeMs, clock }: MachineCertificatesOptions): ListCertificates =>
  async (signal) => {
    const prefix = `${keyspace.trust}/machines`
    const { entries } = await kv.range(prefix, signal)
    const texts = new Map(entries.map(({ key, value }) => [key.slice(prefix.length + 1), String(value)]))
    texts.set(machine, await readFile(certFile, 'utf8'))
    return [...texts].flatMap(([machineId, text]) => {
      const end = endOf(text)
      // Renewal begins when a third of the life is left.
      return end === undefined
        ? []
        : [{ machineId, notAfter: end.toISOString(), isOverdue: end.getTime() - clock.nowMs() < lifetimeMs / 4 }]
    })
  }

/** A machine can have written anything. */
function endOf(text: string): Date | undefined {
  try {
    return readCertificate(text).notAfter
  } catch {
    return undefined
  }
}

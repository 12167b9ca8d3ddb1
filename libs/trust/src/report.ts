/**
 * What a machine reports to the CA: its certificate and the CAs that it trusts in PEM, then one line with facts that the
 * CA would otherwise have to parse a thousand certificates for.
 */
import { joinPem, type RevocationList } from '@cluster/pki'
import type { ParsedMachineCredentials } from './machine-trust.ts'

export type MachineReport = {
  readonly text: string
  /** Undefined in the report of a version that had no last line. */
  readonly serial: string | undefined
  /** As `crlVersionOf` gives it. */
  readonly crlVersion: string | undefined
  readonly hostName: string | undefined
}

/** Size limit of a report: three times the usual size. */
const reportLengthMax = 8192

/** A text that differs between any two sets of CRLs. */
export const crlVersionOf = (lists: readonly RevocationList[]): string => lists.map(({ number }) => number).join()

export const renderReport = (held: ParsedMachineCredentials, hostName: string): string =>
  `${joinPem([held.certificate, ...held.authorities])}# ${held.certificate.serial} ${crlVersionOf(held.revocationLists)} ${hostName}\n`

/** Undefined for a report that is missing or too large. The certificates in it are not read. */
export function parseReport(text: string | undefined): MachineReport | undefined {
  if (text === undefined || text.length > reportLengthMax) return undefined
  const [, serial, crlVersion, hostName] = /^# ([0-9a-f]+) ([\d,]*) ([\w.-]{1,253}$)?/m.exec(text) ?? []
  return { text, serial, crlVersion, hostName }
}

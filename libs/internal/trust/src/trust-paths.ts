/** The files of a trust directory. */
import { join } from 'node:path'

/** The paths in a trust directory. */
export type TrustDirectoryPaths = {
  readonly certFile: string
  readonly keyFile: string
  readonly caFile: string
  readonly crlFile: string
  /** A member's copy of the CA, encrypted for `keyFile`. */
  readonly authorityFile: string
  /** The fingerprints of the CAs that the cluster has had, one on each line. */
  readonly caHistoryFile: string
  /** The address in the certificate, once the machine has had it. */
  readonly seenAddressFile: string
}

/** The paths in the trust directory `directory`. */
export const resolveTrustDirectoryPaths = (directory: string): TrustDirectoryPaths => ({
  certFile: join(directory, 'machine.crt'),
  keyFile: join(directory, 'machine.key'),
  caFile: join(directory, 'ca.crt'),
  crlFile: join(directory, 'ca.crl'),
  authorityFile: join(directory, 'authority.json'),
  caHistoryFile: join(directory, 'ca-history'),
  seenAddressFile: join(directory, 'seen-address'),
})

/**
 * `--auto-tls` and `--peer-auto-tls`: a certificate that a member makes for itself, beside its data directory, which
 * holds nothing but data. The connection is encrypted, but only those who were given the certificate know who is at the
 * other end.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { createAuthority, createKey, issueCertificate, readCertificate, renderKey } from '@cluster/pki'

const monthMs = 30 * 86_400_000
/** It is renewed only at a start, and a member may run for years. */
const lifetimeMs = 120 * monthMs

/**
 * The files of the certificate: `DATA-tls/client/cert.pem`. A new one is made if there is none, or if it expires within a month.
 *
 * @param names by which the member is dialled
 */
export async function ownCertificate(
  dataDirectory: string,
  side: 'client' | 'peer',
  names: readonly string[],
  nowMs: number,
): Promise<{ readonly certFile: string; readonly keyFile: string }> {
  const folder = join(`${dataDirectory}-tls`, side)
  const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  if (existsSync(certFile) && readCertificate(readFileSync(certFile)).notAfter.getTime() - nowMs > monthMs)
    return { certFile, keyFile }
  // Its authority signs nothing else: the key is not kept.
  const authority = await createAuthority({ subject: 'kvd, made by itself' })
  const key = await createKey()
  const all = [...new Set([...names, 'localhost', '127.0.0.1'])]
  const certificate = await issueCertificate(authority, {
    profile: 'peer',
    subject: 'kvd',
    key,
    names: all,
    lifetimeMs,
  })
  ensureDirectory(folder, 0o700)
  writeFileSync(keyFile, renderKey(key), { mode: 0o600 })
  // With its authority, so that the file also serves clients as the one that they trust.
  writeFileSync(certFile, `${certificate.pem}${authority.certificate.pem}`)
  return { certFile, keyFile }
}

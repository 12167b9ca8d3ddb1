/**
 * `--auto-tls` and `--peer-auto-tls`: a member generates its own certificate and stores it next to the data directory,
 * which holds only data. Connections are encrypted, but a client can authenticate the member only if it was given that
 * certificate.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { createAuthority, createKey, issueCertificate, readCertificate, renderKey } from '@cluster/pki'
import { readPkiFile } from '@cluster/pki/internal'

const monthMs = 30 * 86_400_000
/** Ten years, because the certificate is renewed only at start-up and a member may run for years. */
const lifetimeMs = 120 * monthMs

/**
 * Returns the certificate's files (`DATA-tls/client/cert.pem`). Generates a new certificate if there is none, or if it
 * expires within a month.
 *
 * @param names the host names and addresses that clients dial
 */
export async function ensureAutoTlsCertificate(
  dataDirectory: string,
  side: 'client' | 'peer',
  names: readonly string[],
  nowMs: number,
): Promise<{ readonly certFile: string; readonly keyFile: string }> {
  const folder = join(`${dataDirectory}-tls`, side)
  const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  if (existsSync(certFile) && (await readPkiFile(certFile, readCertificate)).notAfter.getTime() - nowMs > monthMs)
    return { certFile, keyFile }
  // A single-use CA: its key is discarded after signing.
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
  // The CA certificate is appended, so that clients can use the same file as their CA file.
  writeFileSync(certFile, `${certificate.pem}${authority.certificate.pem}`)
  return { certFile, keyFile }
}

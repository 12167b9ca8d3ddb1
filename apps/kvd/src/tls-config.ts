/** Validates the flags that restrict TLS: protocol versions and cipher suites. Pure. */
import { type TlsCredentials, tls12CipherSuites } from '@cluster/http'
import { err, ok, type Result } from '@cluster/prelude'
import type { KvdFlagValues } from './flags.ts'

type Protocol = Pick<TlsCredentials, 'minVersion' | 'maxVersion' | 'cipherSuites'>

const versions = new Map<string, Protocol['minVersion']>([
  ['', undefined],
  ['TLS1.2', 'TLSv1.2'],
  ['TLS1.3', 'TLSv1.3'],
])

/** As in etcd, these hold for clients and for members. */
export function parseTlsProtocol(values: KvdFlagValues['values']): Result<Protocol, string> {
  const { tlsMinVersion, tlsMaxVersion, cipherSuites: names } = values
  if (!versions.has(tlsMinVersion)) return err(`-tls-min-version ${tlsMinVersion} must be TLS1.2 or TLS1.3`)
  if (!versions.has(tlsMaxVersion)) return err(`-tls-max-version ${tlsMaxVersion} must be TLS1.2 or TLS1.3`)
  const [minVersion, maxVersion] = [versions.get(tlsMinVersion), versions.get(tlsMaxVersion)]
  if (minVersion === 'TLSv1.3' && maxVersion === 'TLSv1.2') return err('-tls-min-version is above -tls-max-version')
  if (names.length === 0) return ok({ minVersion, maxVersion })
  if (minVersion === 'TLSv1.3') return err('-cipher-suites selects those of TLS1.2, so remove it or -tls-min-version')
  const unknown = names.find((name) => !/^TLS_\w+_(SHA\d*|POLY1305)$/.test(name))
  if (unknown !== undefined) return err(`-cipher-suites: ${unknown} is not the name of a cipher suite`)
  // Go also knows the suites with ChaCha20 without their hash. Weak suites in the list stay disabled.
  const cipherSuites = tls12CipherSuites.filter((suite) =>
    names.some((name) => [name, `${name}_SHA256`].includes(suite)),
  )
  if (cipherSuites.length === 0) return err(`-cipher-suites must include one of ${tls12CipherSuites.join(', ')}`)
  return ok({ minVersion, maxVersion, cipherSuites })
}

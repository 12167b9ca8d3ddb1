/** TLS options, and reading them from files. Files are validated before use, and errors name the file. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { isIP } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { HttpError } from './errors.ts'

/** Keys and certificates as PEM text. All TLS options are plain data, so that they can be passed to worker threads. */
export type TlsCredentials = {
  readonly key?: string
  /** The certificate of `key`, followed by its intermediates. */
  readonly cert?: string
  /** The trusted CAs. They replace Node's root certificates. */
  readonly ca?: string
  /** CRLs, in one text or in several. If given, each CA in the peer's chain needs a current one. */
  readonly crl?: string | readonly string[]
  /** The files that the texts came from. If given, they are reloaded when they change. */
  readonly files?: TlsFiles
  /** The range of protocol versions. Default: TLS 1.2 and 1.3. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3' | undefined
  readonly maxVersion?: 'TLSv1.2' | 'TLSv1.3' | undefined
  /** Limits TLS 1.2 to these of `tls12CipherSuites`. */
  readonly cipherSuites?: readonly string[] | undefined
  /** Accepts a peer's certificate without extKeyUsage for any purpose, as RFC 5280 and etcd do. Default: false. */
  readonly allowsMissingExtKeyUsage?: boolean | undefined
  /**
   * Keeps using `crl` after its next update was due. It is set for a file in DER, which cfssl writes for etcd: that ignores
   * the date, so its operators do not renew the file.
   */
  readonly ignoresCrlExpiry?: boolean | undefined
  /** If not empty, a peer's certificate must have one of these common names. Needs `ca`. */
  readonly allowedCommonNames?: readonly string[] | undefined
  /** If not empty, a peer's certificate must be valid for one of these host names or IP addresses. Needs `ca`. */
  readonly allowedHostnames?: readonly string[] | undefined
}

/** The cipher suites of TLS 1.2 that have forward secrecy and no known weakness, by their IANA names. */
export const tls12CipherSuites: readonly string[] = [
  'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256',
  'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256',
  'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
  'TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384',
  'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256',
  'TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256',
]

/** TLS options of a listener. Client certificates are requested only if `ca` is given. */
export type ServerTls = TlsCredentials & {
  /**
   * Whether clients must present a certificate. With `optional`, one that is presented must be valid; with `if-valid`, an
   * invalid one counts as none. Default: `required`.
   */
  readonly clientAuth?: 'none' | 'if-valid' | 'optional' | 'required' | undefined
  /**
   * Which valid certificates are authorized. `peers`: those that are also valid for a server (profiles `peer` and `member`).
   * `machines`: those, and the profile `agent`. Default: `any`.
   */
  readonly allowedClients?: 'any' | 'machines' | 'peers' | undefined
}

/** TLS options of a client. */
export type ClientTls = TlsCredentials & {
  /** Encrypts the connection, but accepts any server certificate. */
  readonly insecureSkipVerify?: boolean | undefined
  /**
   * The local IP address for connections to other machines' IP addresses, for as long as this machine has it. The
   * kernel may otherwise choose a floating address, and the connection then hangs when that address moves.
   */
  readonly sourceAddress?: string | undefined
}

/** TLS options of a cluster member, which both accepts connections from its peers and connects to them. */
export type PeerTls = ServerTls & ClientTls

/** The paths of PEM files. `keyFile` and `certFile` go together, and `crlFile` needs `caFile`. */
export type TlsFiles = {
  readonly keyFile?: string | undefined
  readonly certFile?: string | undefined
  readonly caFile?: string | undefined
  readonly crlFile?: string | undefined
}

/**
 * Reads TLS files once. It checks that they are valid PEM, and that the key matches the first certificate.
 *
 * @throws HttpError `http/tls-file`, which names the file and its problem
 */
export const readTlsFiles = async (files: TlsFiles): Promise<TlsCredentials> => loadTlsFiles(files)

/**
 * Like `readTlsFiles`, but listeners and clients that get the result reload the files when they change.
 * @throws HttpError `http/tls-file` if a file cannot be read, or the files do not fit together
 */
export const readReloadableTlsFiles = async (files: TlsFiles): Promise<TlsCredentials> => ({
  ...loadTlsFiles(files),
  files,
})

/**
 * The default CRL for a client: `ca.crl` next to `ca.crt` in a machine's trust directory, which fleetd keeps current. A
 * CRL in any other directory is ignored, because it may be a leftover that has expired.
 */
export function defaultCrlFileForCa(caFile: string | undefined): string | undefined {
  if (caFile === undefined || basename(caFile) !== 'ca.crt') return undefined
  const beside = (name: string): string => join(dirname(caFile), name)
  return existsSync(beside('machine.crt')) && existsSync(beside('ca.crl')) ? beside('ca.crl') : undefined
}

/** Reads all files synchronously, to minimize the chance of mixing old and new ones. Throws as `readTlsFiles` does. */
export function loadTlsFiles({ keyFile, certFile, caFile, crlFile }: TlsFiles): TlsCredentials {
  if ((keyFile === undefined) !== (certFile === undefined)) {
    const given = keyFile ?? certFile
    throw new HttpError('http/tls-file', `${given} is not enough: TLS needs both a key and a certificate`, {
      hint: keyFile === undefined ? 'also set the key file' : 'also set the certificate file',
    })
  }
  if (crlFile !== undefined && caFile === undefined) {
    throw new HttpError('http/tls-file', `the revocation list ${crlFile} cannot be checked without its authority`, {
      hint: 'also set the file with the certificate of the authority',
    })
  }
  const ca = caFile === undefined ? undefined : readPem(caFile)
  if (ca !== undefined && caFile !== undefined) certificateOf(ca, caFile)
  const trusted = { ...(ca === undefined ? {} : { ca }), ...(crlFile === undefined ? {} : readCrl(crlFile)) }
  if (keyFile === undefined || certFile === undefined) return trusted
  const [key, cert] = [readPem(keyFile), readPem(certFile)]
  if (!certificateOf(cert, certFile).checkPrivateKey(privateKeyOf(key, keyFile))) {
    throw new HttpError('http/tls-file', `the key ${keyFile} does not belong to the certificate ${certFile}`, {
      hint: 'a certificate file starts with the certificate of the key; authorities follow it',
    })
  }
  return { key, cert, ...trusted }
}

/**
 * Problems of a server's certificate and key that the operator should fix, one line each with a remedy. Unreadable
 * files are reported by `readTlsFiles` instead.
 *
 * @param names the host names and IP addresses that clients connect to
 */
export async function tlsWarnings(
  { keyFile, certFile }: TlsFiles,
  names: readonly string[],
  nowMs: number,
): Promise<readonly string[]> {
  if (keyFile === undefined || certFile === undefined) return []
  const certificate = certificateOf(readPem(certFile), certFile)
  const { mode } = await stat(keyFile)
  const strange = names.filter((name) => !isFor(certificate, name))
  const { modulusLength } = certificate.publicKey.asymmetricKeyDetails ?? {}
  const warnings = [
    nowMs > Date.parse(certificate.validTo) &&
      `the certificate ${certFile} has expired on ${certificate.validTo}: clients refuse it; make a new one`,
    nowMs < Date.parse(certificate.validFrom) &&
      `the certificate ${certFile} is not valid before ${certificate.validFrom}: clients refuse it; check the clock`,
    strange.length > 0 &&
      `the certificate ${certFile} is not for ${strange.join(', ')}: clients that ask there refuse it; make one with these names (subjectAltName)`,
    modulusLength !== undefined &&
      modulusLength < 2048 &&
      `the certificate ${certFile} has an RSA key of ${modulusLength} bits: many clients refuse it; use 2048 or more, or P-256`,
    (mode & 0o007) !== 0 &&
      `the key ${keyFile} can be read by every user (mode ${(mode & 0o777).toString(8).padStart(4, '0')}): chmod 0600 ${keyFile}`,
  ]
  return warnings.filter((warning) => warning !== false)
}

const isFor = (certificate: X509Certificate, name: string): boolean =>
  (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined

/** Runs `read`, and rethrows any error as an `HttpError` with the code `http/tls-file` and this message and hint. */
export function wrapTlsFileErrors<Value>(message: string, hint: string, read: () => Value): Value {
  try {
    return read()
  } catch (cause) {
    throw new HttpError('http/tls-file', message, { hint, cause })
  }
}

function readBytes(file: string): Buffer {
  const hint = 'check the path, and that this user can read it'
  return wrapTlsFileErrors(`${file} cannot be read`, hint, () => readFileSync(file))
}

const readPem = (file: string): string => readBytes(file).toString()

function readCrl(file: string): Pick<TlsCredentials, 'crl' | 'ignoresCrlExpiry'> {
  const bytes = readBytes(file)
  // DER begins with a sequence whose length takes several bytes; no text does.
  if (bytes[0] === 0x30 && (bytes[1] ?? 0) > 0x80) {
    const lines = bytes.toString('base64').replace(/.{1,64}/g, '$&\n')
    return { crl: `-----BEGIN X509 CRL-----\n${lines}-----END X509 CRL-----\n`, ignoresCrlExpiry: true }
  }
  if (/^-----END X509 CRL-----/m.test(bytes.toString())) return { crl: bytes.toString(), ignoresCrlExpiry: false }
  const hint = 'expected DER, or PEM text: -----BEGIN X509 CRL-----'
  throw new HttpError('http/tls-file', `${file} contains no revocation list`, { hint })
}

function certificateOf(pem: string, file: string): X509Certificate {
  const hint = 'expected PEM text: -----BEGIN CERTIFICATE-----'
  return wrapTlsFileErrors(`${file} contains no certificate`, hint, () => new X509Certificate(pem))
}

function privateKeyOf(pem: string, file: string): KeyObject {
  const hint = 'expected PEM text without a passphrase: -----BEGIN PRIVATE KEY-----'
  return wrapTlsFileErrors(`${file} contains no usable private key`, hint, () => createPrivateKey(pem))
}

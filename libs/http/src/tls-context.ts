/**
 * TLS as a listener or a client uses it: keys and certificates that follow their files, and the decision on the
 * certificate of the other side. Node's own check comes first, but lets pass weak keys, certificates without a purpose,
 * names in the common name, and what was revoked (docs/security.md).
 */
import { constants } from 'node:crypto'
import { statSync } from 'node:fs'
import { type ConnectionOptions, createSecureContext, type SecureContextOptions } from 'node:tls'
import {
  type Certificate,
  check,
  type Finding,
  type FindingKind,
  type Purpose,
  type RevocationList,
  readCertificate,
  readCertificates,
  readRevocationLists,
  renderName,
  renderTrustStore,
} from '@cluster/pki'
import { describeError, type Logger, silentLogger } from '@cluster/prelude'
import { HttpError } from './errors.ts'
import { chainOf } from './server-certificates.ts'
import { type ClientTls, loadTlsFiles, type TlsCredentials, type TlsFiles } from './tls.ts'

/** Why the other side is refused. */
export type PeerRefusal = {
  readonly kind: FindingKind | 'missing' | 'malformed'
  /** Whose certificate it is and what is wrong with it. */
  readonly message: string
  readonly hint: string
  readonly certificate?: Certificate | undefined
}

/** Whose certificate it is, or why it is refused. */
export type PeerVerdict =
  | { readonly kind: 'accepted'; readonly certificate: Certificate }
  | { readonly kind: 'refused'; readonly refusal: PeerRefusal }

export type VerifyPeerOptions = {
  readonly purpose: Purpose
  /** What was dialled. */
  readonly name?: string | undefined
  /** OpenSSL's reason if it refused the chain. The verdict is then a refusal, and the checks here only explain it. */
  readonly opensslError?: string | undefined
}

/** How often files are looked at. Less than a second, so that whoever asks each second never gets the old answer. */
const reloadIntervalMs = 900

export class TlsContext {
  readonly #log: Logger
  #options: TlsCredentials
  #authorities: readonly Certificate[] = []
  #revocationLists: readonly RevocationList[] | undefined
  #context: SecureContextOptions = {}
  #seen = ''
  #lookedMs = Number.NEGATIVE_INFINITY
  #failure: string | undefined

  /** @throws HttpError `http/tls-file` when something in the options cannot be used */
  constructor(options: TlsCredentials, log: Logger = silentLogger) {
    this.#options = options
    this.#log = log
    this.#take(options)
  }

  /** What holds now, for Node. The same object until a file has changed. */
  context(): SecureContextOptions {
    const { files } = this.#options
    const nowMs = performance.now()
    if (files !== undefined && nowMs - this.#lookedMs >= reloadIntervalMs) {
      this.#lookedMs = nowMs
      this.#follow(files)
    }
    return this.#context
  }

  /** Whether the other side has to show a certificate that we check. */
  get hasAuthorities(): boolean {
    return this.#options.ca !== undefined
  }

  /**
   * Decides on what the other side has shown.
   *
   * @param chain DER: its own certificate, then issuers as far as it sent them
   */
  verifyPeer(chain: readonly Uint8Array[], { purpose, name, opensslError }: VerifyPeerOptions): PeerVerdict {
    let shown: readonly Certificate[]
    try {
      shown = chain.map((one) => readCertificate(one))
    } catch (error) {
      return refused('malformed', `it cannot be read: ${describeError(error).join('; ')}`, issueAgain)
    }
    const [certificate, ...intermediates] = shown
    if (certificate === undefined)
      return refused('missing', 'there is none', 'set certificate and key there (--cert-file, --key-file)')
    const findings = check(certificate, {
      authorities: this.#authorities,
      intermediates,
      purpose,
      name,
      revocationLists: this.#revocationLists,
    })
    // Who trusts a certificate by itself, and not for its issuer, has decided what it is good for.
    const isPinned = this.#authorities.some(({ fingerprint }) => fingerprint === certificate.fingerprint)
    const [worst] = findings
      .filter(({ severity, kind }) => severity === 'error' && !(isPinned && kind === 'wrong-purpose'))
      // OpenSSL understands more critical extensions than `check`. If it accepted the chain, it has enforced them.
      .filter(({ kind }) => kind !== 'unknown-rule' || opensslError !== undefined)
      .toSorted(byImportance)
    if (worst !== undefined) return { kind: 'refused', refusal: { ...worst, certificate } }
    if (opensslError !== undefined) return refused('malformed', `TLS says ${opensslError}`, issueAgain, certificate)
    return { kind: 'accepted', certificate }
  }

  #follow(files: TlsFiles): void {
    try {
      const seen = stampOf(files)
      if (seen === this.#seen) return
      const next = { ...this.#options, ...loadTlsFiles(files) }
      if (!isSame(next, this.#options)) {
        this.#take(next)
        this.#log.info('certificates read again', { files: namesOf(files) })
      }
      this.#seen = seen
      this.#failure = undefined
    } catch (error) {
      // Half of the files may be there already. What was good goes on until all of them are.
      const reason = describeError(error).join('; ')
      if (reason !== this.#failure) this.#log.warn('changed certificates not used, the old ones stay', { reason })
      this.#failure = reason
    }
  }

  /** All of it, or nothing. */
  #take(options: TlsCredentials): void {
    const { key, cert, ca, crl, files } = options
    const authorities = ca === undefined ? [] : readFrom(files?.caFile ?? 'ca', () => readCertificates(ca))
    const lists = crl === undefined ? undefined : readFrom(files?.crlFile ?? 'crl', () => readRevocationLists(crl))
    const context = {
      ...(key === undefined ? {} : { key }),
      ...(cert === undefined ? {} : { cert }),
      ...(ca === undefined ? {} : { ca: renderTrustStore(authorities) }),
      ciphers,
      // A session that is taken up again brings its old certificate along, although it may have expired or been revoked.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
    }
    readFrom(files?.certFile ?? 'cert', () => createSecureContext(context))
    this.#options = options
    this.#authorities = authorities
    this.#revocationLists = lists
    this.#context = context
  }
}

const issueAgain = 'issue the certificate again, for example with cactl'

export const refused = (
  kind: PeerRefusal['kind'],
  message: string,
  hint: string,
  certificate?: Certificate,
): PeerVerdict => ({ kind: 'refused', refusal: { kind, message, hint, certificate } })

/** Those of TLS 1.3, and of TLS 1.2 what has forward secrecy and no known weakness. */
const ciphers = [
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
  'ECDHE-ECDSA-AES128-GCM-SHA256',
  'ECDHE-RSA-AES128-GCM-SHA256',
  'ECDHE-ECDSA-AES256-GCM-SHA384',
  'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-CHACHA20-POLY1305',
  'ECDHE-RSA-CHACHA20-POLY1305',
].join(':')

/** What explains the others comes first: a stranger's certificate may lack a purpose, and nobody has a list for it. */
const importance: readonly FindingKind[] = ['revoked', 'unknown-authority', 'expired', 'not-yet-valid', 'weak-key']
const rankOf = ({ kind }: Finding): number => {
  const rank = importance.indexOf(kind)
  return kind === 'revocation-unknown' ? importance.length + 1 : rank === -1 ? importance.length : rank
}
const byImportance = (one: Finding, other: Finding): number => rankOf(one) - rankOf(other)

const namesOf = ({ certFile, keyFile, caFile, crlFile }: TlsFiles): string =>
  [certFile, keyFile, caFile, crlFile].filter((file) => file !== undefined).join(', ')

const stampOf = ({ certFile, keyFile, caFile, crlFile }: TlsFiles): string =>
  [certFile, keyFile, caFile, crlFile]
    .filter((file) => file !== undefined)
    .map((file) => {
      const { ino, size, mtimeNs, ctimeNs } = statSync(file, { bigint: true })
      return `${ino} ${size} ${mtimeNs} ${ctimeNs}`
    })
    .join()

const isSame = (one: TlsCredentials, other: TlsCredentials): boolean =>
  one.key === other.key && one.cert === other.cert && one.ca === other.ca && one.crl === other.crl

function readFrom<Value>(place: string, read: () => Value): Value {
  try {
    return read()
  } catch (cause) {
    throw new HttpError('http/tls-file', `${place} cannot be used`, { hint: 'expected PEM text', cause })
  }
}

/** For messages: whose certificate, by whom, and its number. */
export const describeCertificate = ({ subject, issuer, serial }: Certificate) => ({
  subject: renderName(subject),
  issuer: renderName(issuer),
  serial,
})

/** What a client tells Node for its next connection. Who has no authorities of their own believes those of Node. */
export function connectionOptions(tls: TlsContext, { insecureSkipVerify = false }: ClientTls): ConnectionOptions {
  const context = tls.context()
  if (insecureSkipVerify) return { ...context, rejectUnauthorized: false }
  if (!tls.hasAuthorities) return context
  return {
    ...context,
    checkServerIdentity: (name, shown) => {
      const verdict = tls.verifyPeer(chainOf(shown), { purpose: 'server', name })
      if (verdict.kind === 'accepted') return undefined
      const { message, hint } = verdict.refusal
      // As Node's own: `toHttpError` makes one error of both.
      return Object.assign(new Error(message), { code: 'CERT_REFUSED', hint })
    },
  }
}

/**
 * The clients of a TLS server: those who must show a certificate are let in only with one that we accept, and only for as
 * long as it is good. A client that shows a renewed certificate on any connection keeps all that it has.
 */
import { setImmediate } from 'node:timers/promises'
import type { Server, TlsOptions as ServerOptions, TLSSocket } from 'node:tls'
import { type Certificate, commonNameOf, roleOf } from '@cluster/pki'
import type { Logger } from '@cluster/prelude'
import { rememberPeer } from './peer.ts'
import type { RefusalLog } from './refusal-log.ts'
import { chainFrom } from './server-certificates.ts'
import type { ServerTls } from './tls.ts'
import { describeCertificate, type PeerRefusal, type PeerVerdict, refused, TlsContext } from './tls-context.ts'
import { clientOf } from './tls-handshakes.ts'

export type ClientAuth = {
  /** For Node's server. */
  readonly options: ServerOptions
  /** Makes a server with `options` decide on all who come, before anybody else sees them. */
  readonly guard: <Guarded extends Server>(server: Guarded) => Guarded
}

/** How often clients that stay are looked at again: what was revoked has to be gone within five seconds. */
const pollIntervalMs = 1000
/** How often they are judged again although no file has changed: authorities and lists expire by themselves. */
const reverifyIntervalMs = 60_000
/** A thousand machines take half a second: others have their turn in between. */
const yieldAfterMs = 5

/** One key with one name: the certificates that were shown for it, by fingerprint, and the connections that were made with them. */
type Client = {
  readonly shown: Map<string, { readonly chain: readonly Uint8Array[]; readonly endsMs: number }>
  readonly sockets: Set<TLSSocket>
}

/** What stays the same when a certificate is renewed. */
const identityOf = ({ subject, extensions, publicKey }: Certificate): string =>
  JSON.stringify([subject, extensions.subjectAltName, publicKey.export({ type: 'spki', format: 'pem' })])

/** @throws HttpError `http/tls-file` when something in the options cannot be used */
export function createClientAuth(given: ServerTls, refusals: RefusalLog, log: Logger): ClientAuth {
  const tls = new TlsContext(given, log)
  const { clientAuth = 'required', allowedClients = 'any' } = given
  const requestCert = tls.hasAuthorities && clientAuth !== 'none'
  let used = tls.context()
  let verifiedAtMs = performance.now()
  const holders = new Map<string, Client>()

  const authorize = (socket: TLSSocket, chain: readonly Uint8Array[]): PeerVerdict => {
    const opensslError = socket.authorized ? undefined : String(socket.authorizationError)
    const verdict = tls.verifyPeer(chain, { purpose: 'client', opensslError })
    if (verdict.kind === 'refused') return verdict
    const { certificate } = verdict
    const isAgent = roleOf(certificate)?.role === 'agent'
    // One that is trusted by itself need not say what it is for.
    const isPeer = !isAgent && certificate.extensions.extKeyUsage?.includes('server') !== false
    if (allowedClients === 'peers' && !isPeer) {
      const hint = 'show a certificate with the profile peer, or join by "fleetctl token create --store"'
      return refused('wrong-purpose', 'it is not one of a member of the store', hint, certificate)
    }
    if (allowedClients === 'machines' && !isPeer && !isAgent) {
      const hint = 'show a certificate that was issued with the profile agent or peer'
      return refused('wrong-purpose', 'it is not one of a machine', hint, certificate)
    }
    return verdict
  }
  const refuse = (socket: TLSSocket, { kind, message, hint, certificate }: PeerRefusal): void => {
    const whose = certificate === undefined ? {} : describeCertificate(certificate)
    const finding = kind === 'missing' ? {} : { finding: message }
    const reason = reasons[kind] ?? 'client certificate that is not acceptable'
    refusals.add(reason, clientOf(socket), { ...whose, ...finding, hint })
    socket.destroy()
  }
  const admit = (socket: TLSSocket): void => {
    const chain = chainFrom(socket)
    if (chain.length === 0 && clientAuth === 'optional') return
    const verdict = authorize(socket, chain)
    if (verdict.kind === 'refused') {
      refuse(socket, verdict.refusal)
      return
    }
    const { certificate } = verdict
    const { fingerprint, subject } = certificate
    const commonName = commonNameOf(subject) ?? ''
    const addresses = certificate.extensions.subjectAltName.flatMap(({ kind, value }) => (kind === 'ip' ? [value] : []))
    rememberPeer(socket, { commonName, fingerprint256: fingerprint, role: roleOf(certificate), addresses })
    const name = identityOf(certificate)
    const holder: Client = holders.get(name) ?? { shown: new Map(), sockets: new Set() }
    holders.set(name, holder)
    holder.shown.set(fingerprint, { chain, endsMs: certificate.notAfter.getTime() })
    holder.sockets.add(socket)
    socket.once('close', () => {
      holder.sockets.delete(socket)
      if (holder.sockets.size === 0) holders.delete(name)
    })
  }
  const hasExpired = ({ shown }: Client): boolean => [...shown.values()].some(({ endsMs }) => endsMs < Date.now())
  const reverify = async (some: readonly Client[]): Promise<void> => {
    let yieldAtMs = performance.now() + yieldAfterMs
    for (const { shown, sockets } of some) {
      for (const [fingerprint, { chain }] of shown) {
        const verdict = tls.verifyPeer(chain, { purpose: 'client' })
        if (verdict.kind === 'accepted') continue
        shown.delete(fingerprint)
        if (shown.size > 0 && verdict.refusal.kind !== 'revoked') continue
        for (const socket of sockets) refuse(socket, verdict.refusal)
      }
      if (performance.now() < yieldAtMs) continue
      await setImmediate()
      yieldAtMs = performance.now() + yieldAfterMs
    }
  }

  return {
    // Node would cut off whom it does not like without a word about why.
    options: { ...used, requestCert, rejectUnauthorized: false, ALPNProtocols: ['http/1.1'] },
    guard: (server) => {
      // First in line: a server of HTTP would begin to read.
      if (requestCert) server.prependListener('secureConnection', admit)
      const poll = (): void => {
        const now = tls.context()
        const isAll = now !== used || performance.now() - verifiedAtMs >= reverifyIntervalMs
        if (now !== used) server.setSecureContext(now)
        used = now
        if (isAll) verifiedAtMs = performance.now()
        void reverify([...holders.values()].filter((holder) => isAll || hasExpired(holder)))
      }
      server.on('listening', () => {
        const timer = setInterval(poll, pollIntervalMs).unref()
        server.once('close', () => clearInterval(timer))
      })
      return server
    },
  }
}

const reasons: Readonly<Partial<Record<PeerRefusal['kind'], string>>> = {
  missing: 'no client certificate',
  malformed: 'client certificate that cannot be read',
  expired: 'expired client certificate',
  'not-yet-valid': 'client certificate that is not valid yet',
  'unknown-authority': 'client certificate of another authority',
  'wrong-purpose': 'certificate that is not for clients',
  revoked: 'revoked client certificate',
  'revocation-unknown': 'no current revocation list',
  'weak-key': 'client certificate with a weak key',
  'weak-signature': 'client certificate with a weak signature',
}

/** Reads the certificate chain that a TLS peer presents, without verifying it. */
import { once } from 'node:events'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect, type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from 'node:tls'
import { urlHostname } from './address.ts'
import { HttpError, toHttpError } from './errors.ts'
import type { ClientTls } from './tls.ts'

export type ServerCertificatesOptions = {
  /** The client certificate, for servers that require one. */
  readonly tls?: ClientTls | undefined
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

/**
 * Fetches the certificate chain of an `https://` server as DER, with the server's own certificate first. No request is
 * sent, and nothing is verified.
 *
 * @throws HttpError if the TLS handshake fails
 */
export async function fetchServerCertificates(
  url: string,
  { tls: { key, cert } = {}, timeoutMs = 10_000, signal }: ServerCertificatesOptions = {},
): Promise<readonly Uint8Array[]> {
  const { port, host: place } = new URL(url)
  const host = urlHostname(url)
  const named = isIP(host) === 0 ? { servername: host } : {}
  const own = key === undefined || cert === undefined ? {} : { key, cert }
  const timeout = AbortSignal.timeout(timeoutMs)
  const socket = connect({ host, port: Number(port || 443), ...named, ...own, rejectUnauthorized: false })
  try {
    await once(socket, 'secureConnect', { signal: signal === undefined ? timeout : AbortSignal.any([timeout, signal]) })
    // With TLS 1.3, a server rejects a missing client certificate only after the handshake, when its chain is already
    // known.
    socket.on('error', () => undefined)
    return peerCertificateChain(socket)
  } catch (error) {
    if (!timeout.aborted) throw toHttpError(error, place)
    throw new HttpError('http/connect-timeout', `${place} did not finish the handshake within ${timeoutMs} ms`, {
      hint: 'check the address, firewalls, and that TLS is spoken there',
    })
  } finally {
    socket.destroy()
  }
}

/** The most certificates that are read from a peer's chain. Verification would refuse a longer chain anyway. */
const chainLengthMax = 16

/** The chain the peer sent, as DER, its own certificate first. On a client socket, Node 20 returns it only once. */
export function peerCertificateChain(socket: TLSSocket): readonly Uint8Array[] {
  const chain: Uint8Array[] = []
  let one = socket.getPeerX509Certificate()
  while (one !== undefined && chain.length < chainLengthMax) {
    chain.push(one.raw)
    one = one.issuerCertificate
  }
  return chain
}

/**
 * Works around a crash of Node 20. After a successful handshake, Node converts every certificate that the server sent
 * to an object, even unrelated ones, and aborts on some, such as one with a very long OID in extKeyUsage. Call this on
 * a client socket before the handshake: `getPeerCertificate` then converts only the server's own certificate, and
 * issuers have only `raw`.
 */
export function avoidNode20PeerCertCrash(socket: Duplex): void {
  if (!(socket instanceof TLSSocket)) return
  let shown: object | undefined
  const read = (target: TLSSocket): object => ({
    ...TLSSocket.prototype.getPeerCertificate.call(target, false),
    issuerCertificate: peerCertificateChain(target)
      .slice(1)
      .reduceRight<object | undefined>((issuerCertificate, raw) => ({ raw, issuerCertificate }), undefined),
  })
  // `this`, not `socket`: an HTTP/2 session passes a proxy, which throws if the session is destroyed during the handshake.
  Object.assign(socket, {
    getPeerCertificate(this: TLSSocket) {
      shown ??= read(this)
      return shown
    },
  })
}

/** The DER of a peer certificate and of its issuers. */
export function toDerCertificateChain(first: PeerCertificate | DetailedPeerCertificate): readonly Uint8Array[] {
  const chain: Uint8Array[] = []
  let one: PeerCertificate | DetailedPeerCertificate | undefined = first
  // A root is its own issuer.
  while (one !== undefined && !chain.includes(one.raw)) {
    chain.push(one.raw)
    one = 'issuerCertificate' in one ? one.issuerCertificate : undefined
  }
  return chain
}

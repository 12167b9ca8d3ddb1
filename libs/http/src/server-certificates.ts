/** What a TLS server shows to everybody who connects, trusted or not: for tools that explain why a connection fails. */
import { once } from 'node:events'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect, type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from 'node:tls'
import { hostOf } from './address.ts'
import { HttpError, toHttpError } from './errors.ts'
import type { ClientTls } from './tls.ts'

export type ServerCertificatesOptions = {
  /** Shown to servers that want to know their clients. */
  readonly tls?: ClientTls | undefined
  readonly timeoutMs?: number | undefined
}

/**
 * The certificates of the server at an `https://` address, as DER: its own first, then its issuers as far as it sends them.
 * Nothing else is sent, and nothing of it is checked.
 *
 * @throws HttpError if nobody speaks TLS there
 */
export async function fetchServerCertificates(
  url: string,
  { tls: { key, cert } = {}, timeoutMs = 10_000 }: ServerCertificatesOptions = {},
): Promise<readonly Uint8Array[]> {
  const { port, host: place } = new URL(url)
  const host = hostOf(url)
  const named = isIP(host) === 0 ? { servername: host } : {}
  const own = key === undefined || cert === undefined ? {} : { key, cert }
  const timeout = AbortSignal.timeout(timeoutMs)
  const socket = connect({ host, port: Number(port || 443), ...named, ...own, rejectUnauthorized: false })
  try {
    await once(socket, 'secureConnect', { signal: timeout })
    // A server that wants a client certificate says so after the handshake; by then all is known.
    socket.on('error', () => undefined)
    return chainFrom(socket)
  } catch (error) {
    if (!timeout.aborted) throw toHttpError(error, place)
    throw new HttpError('http/connect-timeout', `${place} did not finish the handshake within ${timeoutMs} ms`, {
      hint: 'check the address, firewalls, and that TLS is spoken there',
    })
  } finally {
    socket.destroy()
  }
}

/** Longer chains are refused anyway. */
const chainLengthMax = 16

/** What the other side has sent, as DER, its own certificate first. In a client, Node 20 gives it only once. */
export function chainFrom(socket: TLSSocket): readonly Uint8Array[] {
  const chain: Uint8Array[] = []
  let one = socket.getPeerX509Certificate()
  while (one !== undefined && chain.length < chainLengthMax) {
    chain.push(one.raw)
    one = one.issuerCertificate
  }
  return chain
}

/**
 * For the socket of a client, before its handshake. When the server's certificate is good, Node describes all issuers that
 * came with it, also those that nobody has signed, and Node 20 crashes at some: a purpose with a very long number is enough.
 * From now on it describes only the server's own certificate, and issuers have nothing but `raw`.
 */
export function skipIssuerDetails(socket: Duplex): void {
  if (!(socket instanceof TLSSocket)) return
  const describeOwn = socket.getPeerCertificate.bind(socket, false)
  let shown: object | undefined
  const read = (): object => ({
    ...describeOwn(),
    issuerCertificate: chainFrom(socket)
      .slice(1)
      .reduceRight<object | undefined>((issuerCertificate, raw) => ({ raw, issuerCertificate }), undefined),
  })
  Object.assign(socket, { getPeerCertificate: () => (shown ??= read()) })
}

/** DER of a certificate and of its issuers, as far as they are there. */
export function chainOf(first: PeerCertificate | DetailedPeerCertificate): readonly Uint8Array[] {
  const chain: Uint8Array[] = []
  let one: PeerCertificate | DetailedPeerCertificate | undefined = first
  // A root is its own issuer.
  while (one !== undefined && !chain.includes(one.raw)) {
    chain.push(one.raw)
    one = 'issuerCertificate' in one ? one.issuerCertificate : undefined
  }
  return chain
}

/** What a TLS peer presents: reads its certificate chain, and protects a client from a hostile one. */

import type { Duplex } from 'node:stream'
import { type DetailedPeerCertificate, type PeerCertificate, TLSSocket } from 'node:tls'
import { HandshakeScreen } from './handshake-screen.ts'
import { handshakeLimits } from './limits.ts'

/** The chain the peer sent, as DER, its own certificate first. On a client socket, Node 20 returns it only once. */
export function peerCertificateChain(socket: TLSSocket): readonly Uint8Array[] {
  const chain: Uint8Array[] = []
  for (let one = socket.getPeerX509Certificate(); one !== undefined; one = one.issuerCertificate) chain.push(one.raw)
  return chain
}

/** Protects a client from the certificates of a hostile server. Call it in the turn in which the socket was created. */
export function guardClientSocket(socket: Duplex): void {
  if (!(socket instanceof TLSSocket)) return
  avoidNode20PeerCertCrash(socket)
  // Node replaces the connection while it tries the addresses of a host name, so the screen waits for the last one.
  // `this` is the socket itself, also if `socket` is the proxy of an HTTP/2 session.
  if (socket.connecting) socket.once('connect', screenServer)
  else screenServer.call(socket)
}

function screenServer(this: TLSSocket): void {
  const onData = (): void => {
    while (screen.hasRecord && !screen.isPastCertificates) screen.deliverRecord()
    if (screen.isPastCertificates) screen.remove()
  }
  const screen = new HandshakeScreen(this, { peer: 'server', bytesMax: handshakeLimits.serverBytesMax, onData })
}

/**
 * Works around a crash of Node 20. After a successful handshake, Node converts every certificate that the server sent
 * to an object, even unrelated ones, and aborts on some, such as one with a very long OID in extKeyUsage. Call this on
 * a client socket before the handshake: `getPeerCertificate` then converts only the server's own certificate, and
 * issuers have only `raw`.
 */
function avoidNode20PeerCertCrash(socket: TLSSocket): void {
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

/** The identity of the client of a socket. */
import type { Socket } from 'node:net'
import type { HttpPeer, PeerCertificate } from './handler.ts'

/** The verified certificate of each socket. This is the only source of a peer's certificate identity. */
const accepted = new WeakMap<Socket, PeerCertificate>()

export const cachePeerCertificate = (socket: Socket, certificate: PeerCertificate): void => {
  accepted.set(socket, certificate)
}

/**
 * The peer of a connected socket, with its certificate if that was verified.
 *
 * @param isUnix whether the listener is a unix socket. The socket cannot tell, because a TCP socket that was reset has
 *   no address either, and its request is still handled
 */
export function identifySocketPeer(socket: Socket, isUnix: boolean): HttpPeer {
  if (isUnix) return { kind: 'unix' }
  const { remoteAddress: address = '', remotePort: port = 0 } = socket
  const certificate = accepted.get(socket)
  const isSecure = 'encrypted' in socket ? { isSecure: true } : {}
  const peer = { kind: 'tcp', address, port, ...isSecure } as const
  return certificate === undefined ? peer : { ...peer, certificate }
}

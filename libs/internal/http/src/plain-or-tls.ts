/** Serves clients with and without TLS on one port, as etcd does. The first byte tells them apart. */
import type { Server, Socket } from 'node:net'
import type { ConnectionLimiter, EvictableConnection } from './capacity.ts'

/** The type of a TLS record that carries a handshake (RFC 8446 §5.1). No HTTP method begins with this byte. */
const handshakeRecord = 22

/**
 * Lets the `connection` listeners of a TLS server see only the clients that begin a handshake. `onPlain` gets the others.
 *
 * @returns a function that closes the connections that have sent nothing yet
 */
export function divertPlainClients(
  server: Server,
  onPlain: (socket: Socket) => void,
  capacity: ConnectionLimiter,
  timeoutMs: number,
): () => void {
  const tlsListeners = server.listeners('connection')
  const silent = new Set<EvictableConnection>()
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    const leave = (): void => {
      clearTimeout(timer)
      silent.delete(connection)
      capacity.leave(connection)
      socket.off('end', close).off('close', leave)
    }
    const close = (): true => {
      leave()
      socket.destroy()
      return true
    }
    const connection = { evictIfIdle: close }
    const timer = setTimeout(close, timeoutMs)
    socket.on('error', () => undefined)
    socket.on('end', close).on('close', leave)
    socket.once('data', (chunk: Buffer) => {
      leave()
      socket.pause().unshift(chunk)
      if (chunk[0] === handshakeRecord) for (const listener of tlsListeners) listener.call(server, socket)
      else onPlain(socket.resume())
    })
    silent.add(connection)
    capacity.enter(connection)
    if (silent.size > capacity.handshakesMax) silent.values().next().value?.evictIfIdle()
  })
  return () => {
    for (const connection of silent) connection.evictIfIdle()
  }
}

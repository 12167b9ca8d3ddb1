/**
 * Limits concurrent TLS handshakes. Each holds tens of kilobytes of OpenSSL memory, which the allocator releases late.
 * A legitimate client finishes within two round trips, so a low limit is enough.
 */
import type { Server, Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { ConnectionLimiter, EvictableConnection } from './capacity.ts'
import { systemErrorCode } from './errors.ts'
import type { RefusedConnectionLog } from './refusal-log.ts'

/** Limits a TLS server's concurrent handshakes, and logs why any fail. Returns a function that aborts pending ones. */
export function limitHandshakes(
  server: Server,
  capacity: ConnectionLimiter,
  refusals: RefusedConnectionLog,
): () => void {
  /** Pending handshakes by client address and port: `connection` and `secureConnection` get distinct socket objects. */
  const pending = new Map<string, { readonly socket: Socket; readonly leave: () => void }>()

  server.on('connection', (socket: Socket) => {
    const client = formatRemoteAddress(socket)
    const evictable: EvictableConnection = {
      evictIfIdle: () => {
        socket.destroy()
        return true
      },
    }
    const leave = (): void => {
      capacity.leave(evictable)
      if (pending.get(client)?.socket === socket) pending.delete(client)
    }
    capacity.enter(evictable)
    pending.set(client, { socket, leave })
    socket.once('close', leave)
    if (pending.size <= capacity.handshakesMax) return
    const [oldest] = pending.values()
    oldest?.socket.destroy()
    refusals.add('too many handshakes at once', client)
  })
  server.on('secureConnection', (socket: TLSSocket) => pending.get(formatRemoteAddress(socket))?.leave())
  server.on('tlsClientError', (error: Error, socket: TLSSocket) => {
    const { reason, hint } = reasonOf(systemErrorCode(error) ?? error.message)
    if (reason !== undefined) refusals.add(reason, formatRemoteAddress(socket), { hint })
    socket.destroy()
  })
  return () => {
    for (const { socket } of pending.values()) socket.destroy()
  }
}

export const formatRemoteAddress = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress ?? 'unix'}:${remotePort ?? ''}`

type Reason = { readonly reason: string | undefined; readonly hint: string }

/** Explains a handshake error to the operator. Gives no reason if the client just disconnected, as port probes do. */
function reasonOf(code: string): Reason {
  const reason = code === 'ECONNRESET' ? undefined : `no TLS: ${code}`
  return reasons[code] ?? { reason, hint: 'check what the client speaks' }
}

const untrusted: Reason = {
  reason: 'the client does not trust the certificate of this server',
  hint: 'give the client the certificate of the authority, and dial a name that is in the certificate',
}
const noTls: Reason = { reason: 'something that is no TLS', hint: 'use https:// in the client' }

const reasons: Readonly<Record<string, Reason>> = {
  ERR_SSL_HTTP_REQUEST: { reason: 'plain HTTP where https is spoken', hint: 'use https:// in the client' },
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA: untrusted,
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE: untrusted,
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN: untrusted,
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: {
    reason: 'the client refuses the certificate of this server: it has expired',
    hint: 'renew it',
  },
  ERR_SSL_UNSUPPORTED_PROTOCOL: { reason: 'TLS before 1.2', hint: 'update the client' },
  ERR_SSL_NO_SHARED_CIPHER: { reason: 'only ciphers that are not safe', hint: 'update the client' },
  ERR_SSL_NO_APPLICATION_PROTOCOL: {
    reason: 'only protocols other than HTTP/1.1',
    hint: 'HTTP/2 and gRPC are not spoken here; etcdctl needs ETCDCTL_API=2',
  },
  ERR_SSL_WRONG_VERSION_NUMBER: noTls,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: noTls,
  ERR_TLS_HANDSHAKE_TIMEOUT: {
    reason: 'handshake not finished in time',
    hint: 'check that the client speaks TLS, and the network between',
  },
}

/** The name server: its UDP and TCP listeners. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import {
  type Clock,
  ClusterError,
  createHandle,
  type Handle,
  type Logger,
  type Meter,
  type Random,
  silentLogger,
  systemClock,
  systemRandom,
} from '@cluster/prelude'
import { exchange } from './exchange.ts'
import { createForwarder } from './forwarder.ts'
import { frame, readFrames } from './framing.ts'
import type { Endpoint } from './host.ts'
import { createQuota } from './quota.ts'
import { createResponder, type Responder } from './responder.ts'
import type { ZoneState } from './zone-file.ts'

type DnsErrorCode =
  /** The name server cannot bind its UDP or TCP socket. */
  'dns/listen'

/** Sockets that are bound already, as systemd passes them. The UDP socket is one of IPv4. */
export type InheritedSockets = { readonly udpFd: number; readonly tcpFd: number }

/** The options of `openNameServer`. Only `listen` and `zone` are required. */
export type NameServerOptions = {
  /** With port 0, a port is chosen that is free for UDP and TCP. */
  readonly listen: Endpoint | InheritedSockets
  /** Called for each query. Return the same instances as long as they have not changed: their records are cached. */
  readonly zone: () => ZoneState
  /** The servers for all other names, in the order in which they are asked. Default: none. */
  readonly upstreams?: () => readonly Endpoint[]
  /** Whether the queries of this address are answered or forwarded; others are refused. Default: only those of loopback addresses. */
  readonly mayAsk?: (client: string) => boolean
  readonly clock?: Clock
  readonly random?: Random
  readonly log?: Logger
  /** Gets `fleet_dns_responses_total`. */
  readonly meter?: Meter | undefined
}

/**
 * A running name server, with the address and port on which it answers over UDP and TCP. `close` answers the queries
 * that wait for an upstream server with SERVFAIL, and closes the sockets.
 */
export type NameServer = Endpoint & Handle

export const connectionsMax = { total: 512, perClient: 128 }
/** A connection is closed after this time without a complete query (RFC 7766 §6.2.3). */
export const idleTimeoutMs = 10_000

/**
 * Starts a name server.
 *
 * @throws ClusterError `dns/listen`
 */
export async function openNameServer({
  listen,
  zone,
  upstreams = () => [],
  mayAsk = (client) => client.startsWith('127.') || client === '::1',
  clock = systemClock,
  random = systemRandom,
  log = silentLogger,
  meter,
}: NameServerOptions): Promise<NameServer> {
  const forwarder = createForwarder({ upstreams, exchange, clock, log })
  const respond = createResponder({ zone, forwarder, mayAsk, clock, random, log, meter })
  const sending = new Set<Promise<void>>()
  const connections = new Set<Socket>()
  const quota = createQuota(connectionsMax)

  function onDatagram(udp: UdpSocket, packet: Buffer, { address, port }: Endpoint): void {
    // Only a forged packet comes from port 0, and `send` throws for it.
    const response = port === 0 ? undefined : respond(packet, address, 'udp')
    if (response instanceof Promise) {
      const sent: Promise<void> = response.then((bytes) => {
        sending.delete(sent)
        udp.send(bytes, port, address)
      })
      sending.add(sent)
    } else if (response !== undefined) udp.send(response, port, address)
  }

  function onConnection(socket: Socket): void {
    const client = socket.on('error', () => undefined).remoteAddress
    if (client === undefined || !quota.acquire(client)) return void socket.destroy()
    connections.add(socket)
    void serveConnection(socket, client, respond, clock).finally(() => {
      connections.delete(socket)
      quota.release(client)
    })
  }

  const { udp, tcp } = await bind(listen, onDatagram, onConnection)
  for (const listener of [udp, tcp]) listener.on('error', (error) => log.warn('socket error', { error }))
  const { address, port } = udp.address()
  return {
    address,
    port,
    ...createHandle(async () => {
      udp.removeAllListeners('message')
      forwarder.close()
      await Promise.all(sending)
      for (const socket of connections) socket.destroy()
      await Promise.all([once(udp.close(), 'close'), once(tcp.close(), 'close')])
    }),
  }
}

/** Answers one query at a time, so a client that does not read its responses cannot fill our memory. */
async function serveConnection(socket: Socket, client: string, respond: Responder, clock: Clock): Promise<void> {
  const ended = new AbortController()
  let deadlineMs = clock.monotonicMs() + idleTimeoutMs
  void (async () => {
    while (!ended.signal.aborted && clock.monotonicMs() < deadlineMs)
      await clock.sleep(deadlineMs - clock.monotonicMs(), ended.signal)
    socket.destroy()
  })()
  try {
    for await (const packet of readFrames(socket)) {
      deadlineMs = clock.monotonicMs() + idleTimeoutMs
      const response = await respond(packet, client, 'tcp')
      if (response === undefined) break
      await new Promise((resolve) => socket.write(frame(response), resolve))
      // Lets other clients in: a client can send thousands of queries in one segment.
      await new Promise((resolve) => setImmediate(resolve))
    }
  } catch {
    // The client has reset the connection, or it was idle.
  } finally {
    ended.abort()
  }
}

async function bind(
  listen: NameServerOptions['listen'],
  onDatagram: (udp: UdpSocket, packet: Buffer, client: Endpoint) => void,
  onConnection: (socket: Socket) => void,
): Promise<{ udp: UdpSocket; tcp: Server }> {
  const isInherited = 'udpFd' in listen
  const family = !isInherited && listen.address.includes(':') ? 6 : 4
  for (let attempt = 1; ; attempt++) {
    // Clients have numeric addresses. Node's own lookup would delay each response by a turn of the event loop.
    const udp = createSocket({ type: `udp${family}`, lookup: (address, _options, done) => done(null, address, family) })
    udp.on('message', (packet, client) => onDatagram(udp, packet, client))
    const tcp = createServer({ allowHalfOpen: true, noDelay: true }, onConnection)
    try {
      const bound = once(udp, 'listening')
      udp.bind(isInherited ? { fd: listen.udpFd } : listen)
      await bound
      const { address: host, port } = udp.address()
      await once(tcp.listen(isInherited ? { fd: listen.tcpFd } : { host, port }), 'listening')
      return { udp, tcp }
    } catch (cause) {
      udp.close()
      if (!isInherited && listen.port === 0 && attempt < 10) continue
      const place = isInherited ? 'the inherited sockets' : `${listen.address}, port ${listen.port}`
      const hint = 'see which program has the port: ss -lntup'
      throw new ClusterError<DnsErrorCode>('dns/listen', `cannot listen on ${place}`, { cause, hint })
    }
  }
}

/** WebSockets (RFC 6455) by the library `ws`. Import this file lazily: most programs open none. */
import type { Agent, ClientRequest, IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { assert, createChannel } from '@cluster/prelude'
import { WebSocket, WebSocketServer } from 'ws'
import { keepAliveOptions, webSocketLimits } from './limits.ts'
import type { MessageSocket, SocketMessage } from './message-socket.ts'

// Compression would let a small message take much memory, and automatic pongs would queue up for a peer that never reads.
const options = {
  maxPayload: webSocketLimits.messageBytesMax,
  closeTimeout: webSocketLimits.closeTimeoutMs,
  perMessageDeflate: false,
  autoPong: false,
} as const

const server = new WebSocketServer({ ...options, noServer: true, clientTracking: false })

/** Completes the server's handshake. If the request is not a valid one, `ws` answers it, and `onOpen` is not called. */
export function acceptWebSocket(
  incoming: IncomingMessage,
  head: Buffer,
  onOpen: (socket: MessageSocket) => void,
): void {
  server.handleUpgrade(incoming, incoming.socket, head, (opened) => onOpen(toMessageSocket(opened, incoming.socket)))
}

type Handshake = {
  readonly url: URL
  readonly headers: Readonly<Record<string, string>>
  readonly agent: Agent
  readonly socketPath: string | undefined
  readonly onOpen: (socket: MessageSocket) => void
  readonly onError: (error: Error) => void
}

/** Prepares the client's handshake. The caller ends the request, and handles a response with another status than 101. */
export function requestWebSocket({ url, headers, agent, socketPath, onOpen, onError }: Handshake): ClientRequest {
  const requests: ClientRequest[] = []
  const opening = new WebSocket(url, {
    ...options,
    ...(socketPath === undefined ? { agent } : { createConnection: () => connect(socketPath) }),
    headers,
    finishRequest: (request) => requests.push(request),
  })
  opening.on('unexpected-response', () => undefined).on('error', onError)
  opening.once('upgrade', ({ socket }) => opening.once('open', () => onOpen(toMessageSocket(opening, socket))))
  const [request] = requests
  assert(request !== undefined, 'ws makes its request at once')
  return request
}

function toMessageSocket(webSocket: WebSocket, connection: Socket): MessageSocket {
  const incoming = createChannel<SocketMessage>()
  const messages = incoming[Symbol.asyncIterator]()
  const closing = new AbortController()
  const senders = new Set<() => void>()
  let unreadCount = 0
  const onClosed = (): void => {
    incoming.close()
    for (const release of senders) release()
    closing.abort()
  }
  connection.setKeepAlive(true, keepAliveOptions.keepAliveMsecs)
  const stopPings = watchPeer(webSocket, connection)
  webSocket.on('error', () => webSocket.terminate())
  webSocket.on('close', onClosed).on('close', stopPings)
  webSocket.on('ping', (data) => webSocket.bufferedAmount === 0 && webSocket.pong(data))
  webSocket.on('message', (data: Buffer, isBinary) => {
    if (closing.signal.aborted) return
    if (++unreadCount === 1) webSocket.pause()
    void incoming.send(isBinary ? data : data.toString()).then(() => --unreadCount === 0 && webSocket.resume())
  })
  const close = (): void => {
    onClosed()
    // The peer's close frame must be read, whatever is in front of it.
    webSocket.resume()
    webSocket.close(1000)
  }
  return {
    receive: async () => (await messages.next()).value,
    send: (message) =>
      new Promise((resolve) => {
        if (closing.signal.aborted) return resolve()
        const release = (): void => {
          senders.delete(release)
          resolve()
        }
        senders.add(release)
        webSocket.send(message, release)
      }),
    close,
    [Symbol.dispose]: close,
    closed: closing.signal,
    stopPings,
  }
}

/**
 * Sends pings, and ends the connection if nothing arrives. Both ends do so: a peer that is held up by its own reader
 * answers no ping, but still sends its own. Returns the function that stops it.
 */
function watchPeer(webSocket: WebSocket, connection: Socket): () => void {
  const { pingIntervalMs, silentPingsMax } = webSocketLimits
  let [bytesRead, silentPings] = [connection.bytesRead, 0]
  const timer = setInterval(() => {
    silentPings = webSocket.isPaused || connection.bytesRead > bytesRead ? 0 : silentPings + 1
    bytesRead = connection.bytesRead
    if (silentPings >= silentPingsMax) webSocket.terminate()
    else if (webSocket.readyState === WebSocket.OPEN && webSocket.bufferedAmount === 0) webSocket.ping()
  }, pingIntervalMs).unref()
  return () => clearInterval(timer)
}

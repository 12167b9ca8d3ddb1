/** A two-way stream of messages with back pressure: a WebSocket, or its equivalent within one process. */
import type { SyncHandle } from '@cluster/prelude'
import { createChannel } from '@cluster/prelude'

/** A text message or a binary one. */
export type SocketMessage = string | Uint8Array

/** One end of a WebSocket. */
export type MessageSocket = SyncHandle & {
  /** The next message; `undefined` after the last. One call at a time. The peer is slowed down until it is called. */
  readonly receive: () => Promise<SocketMessage | undefined>
  /** Resolves when the message is on its way, or the socket has closed. Await it, so that no buffer grows. */
  readonly send: (message: SocketMessage) => Promise<void>
  /** Closes the socket. A peer that reads slowly may lose the last messages, so let the receiver close. */
  readonly close: () => void
  /** Fires when either end has closed the socket, or the connection is lost. */
  readonly closed: AbortSignal
  /** Stops the pings, for a connection that is mostly idle. Only TCP's keep-alive then detects a lost peer. */
  readonly stopPings: () => void
}

/** Two sockets that are connected to each other in memory. */
export function createMessageSocketPair(): readonly [MessageSocket, MessageSocket] {
  const channels = [createChannel<SocketMessage>(), createChannel<SocketMessage>()] as const
  const closing = new AbortController()
  const close = (): void => {
    for (const channel of channels) channel.close()
    closing.abort()
  }
  const endOf = (incoming: 0 | 1, outgoing: 0 | 1): MessageSocket => {
    const messages = channels[incoming][Symbol.asyncIterator]()
    const receive = async () => (await messages.next()).value
    return {
      receive,
      send: channels[outgoing].send,
      close,
      [Symbol.dispose]: close,
      closed: closing.signal,
      stopPings: () => undefined,
    }
  }
  return [endOf(0, 1), endOf(1, 0)]
}

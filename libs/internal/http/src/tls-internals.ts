/**
 * Everything for which we use undocumented parts of Node. `node:tls` lets a program see a connection's bytes before
 * OpenSSL only through a JavaScript stream, which would slow the connection down for its whole life
 * (docs/decisions/015-hostile-handshakes.md). If a release of Node removes one of these parts, every handshake fails.
 */
// @ts-expect-error The module has no type declarations.
import { HTTPParser } from 'node:_http_common'
import type { TLSSocket } from 'node:tls'

type TlsHandle = {
  /** The stream that carries the TLS records. */
  readonly _parent: object
  /** Whether the user of the socket wants to read. */
  readonly reading: boolean
  readStart: () => number
  readonly readStop: () => number
  /** Gives bytes to OpenSSL as if they had been read. OpenSSL has processed them when it returns. */
  receive: (bytes: Buffer) => void
  readonly verifyError: () => { readonly code: string } | null
}

const internalsOf = (socket: TLSSocket) =>
  socket as unknown as { readonly _handle: TlsHandle; readonly _releaseControl: () => void }

/** Stands between a connection and OpenSSL, in the incoming direction. */
export type CiphertextTap = {
  /** Gives bytes to OpenSSL, and returns when it has processed them. */
  readonly deliver: (bytes: Buffer) => void
  /** Stops reading from the connection, whatever the user of the socket asks for. */
  readonly pause: () => void
  readonly resume: () => void
  /** Lets OpenSSL read from the connection directly again, as if there had been no tap. */
  readonly remove: () => void
}

/** Diverts what a connected socket receives to `onData`. The end of the stream and errors are not diverted. */
export function tapCiphertext(socket: TLSSocket, onData: (chunk: Buffer) => void): CiphertextTap {
  const handle = internalsOf(socket)._handle
  const { readStart, receive } = handle
  let isPaused = false
  let isRemoved = false
  // Node's HTTP parser is the only reader that JavaScript can put on top of a stream and take off again. It reports
  // each chunk, also one that is not HTTP. Its verdict is ignored.
  const parser = new HTTPParser()
  parser.initialize(HTTPParser.REQUEST, {})
  parser[HTTPParser.kOnExecute] = () => onData(parser.getCurrentBuffer())
  parser.consume(handle._parent)
  // Node calls this with bytes that the connection had buffered before TLS was started on it.
  handle.receive = onData
  handle.readStart = () => (isPaused ? 0 : readStart.call(handle))

  const resume = (): void => {
    if (isPaused && !socket.destroyed && handle.reading) readStart.call(handle)
    isPaused = false
  }
  const remove = (): void => {
    if (isRemoved) return
    isRemoved = true
    socket.off('close', remove)
    parser.unconsume()
    // The parser may be on the stack.
    setImmediate(() => parser.close())
    Object.assign(handle, { readStart, receive })
    resume()
  }
  socket.on('close', remove)
  return {
    deliver: (bytes) => {
      if (!socket.destroyed) receive.call(handle, bytes)
    },
    pause: () => {
      isPaused = true
      if (!socket.destroyed) handle.readStop()
    },
    resume,
    remove,
  }
}

/** Makes a server's socket emit its TLS errors as `error`. `tls.Server` does that for the sockets that it creates. */
export const emitTlsErrors = (socket: TLSSocket): void => internalsOf(socket)._releaseControl()

/** The code of OpenSSL's reason to refuse the peer's chain, after the handshake. Undefined if it accepts the chain. */
export const opensslVerifyError = (socket: TLSSocket): string | undefined =>
  internalsOf(socket)._handle.verifyError()?.code

/** As `tls.Server` does it. Otherwise an HTTP/2 session on this socket would wait for the handshake for ever. */
export const markHandshakeFinished = (socket: TLSSocket): void =>
  void Object.assign(socket, { secureConnecting: false })

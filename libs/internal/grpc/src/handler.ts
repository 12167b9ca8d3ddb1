/**
 * What a server implements: one handler for each method, over encoded messages. A handler does not know its transport,
 * so the same one serves HTTP/2, a JSON gateway and calls within the process.
 */
import type { HttpPeer } from '@cluster/http'
import type { Method } from './method.ts'

/** One call, as its handler sees it. */
export type ServerCall = {
  /** A metadata value, by its lower-case name. */
  metadata(name: string): string | undefined
  /** The client's address and certificate; `undefined` for a call within the process. */
  readonly peer: HttpPeer | undefined
  /**
   * Aborts when the call ends before its handler does: by cancellation, deadline, a lost connection or shutdown. The
   * reason is a `GrpcError`. It is created at first use, which costs microseconds: read it only before a long wait.
   */
  readonly signal: AbortSignal
}

/** One streaming call, as its handler sees it. */
export type ServerStream<Request = Buffer, Response = Uint8Array> = ServerCall & {
  /**
   * The client's messages, read only as fast as the loop runs. The loop ends when the client half-closes, and throws
   * `signal.reason` when the call ends early. Iterate once.
   */
  readonly requests: AsyncIterable<Request>
  /**
   * Queues a message; after the end of the call it is dropped. Do not modify the bytes afterwards. Returns
   * `false` if the client is behind or gone: then wait for `drained` and check `signal` before sending more.
   */
  send(response: Response): boolean
  /** Resolves when more can be sent, or the call has ended. Never rejects. */
  drained(): Promise<void>
}

/**
 * The implementation of one method. The call ends when `handle` settles. A `GrpcError` is sent as its status and its
 * `details` (or its message, if it has none). Any other error is logged, and the client gets `grpc/internal`.
 *
 * A request is a view of a network buffer: copy the parts that outlive the call.
 */
export type MethodHandler = { readonly path: string } & (
  | {
      readonly kind: 'unary'
      /** Returns the encoded response to an encoded request. */
      readonly handle: (request: Buffer, call: ServerCall) => Uint8Array | Promise<Uint8Array>
    }
  | {
      readonly kind: 'stream'
      /** Reads requests from the stream, and sends responses on it. */
      readonly handle: (stream: ServerStream) => Promise<void>
    }
)

/** Implements a unary method on decoded messages. The handler may also return the response's bytes. */
export function unaryHandler<Received, Reply>(
  { path, request, response }: Method<never, unknown, Received, Reply>,
  handle: (request: Received, call: ServerCall) => NoInfer<Reply> | Uint8Array | Promise<NoInfer<Reply> | Uint8Array>,
): MethodHandler {
  return {
    path,
    kind: 'unary',
    handle: async (bytes, call) => encodeReply<Reply>(response, await handle(request.decode(bytes), call)),
  }
}

/** Implements a streaming method on decoded messages. `send` also accepts a response's bytes. */
export function streamHandler<Received, Reply>(
  { path, request, response }: Method<never, unknown, Received, Reply>,
  handle: (stream: ServerStream<Received, Reply | Uint8Array>) => Promise<void>,
): MethodHandler {
  async function* decodeAll(requests: AsyncIterable<Buffer>) {
    for await (const bytes of requests) yield request.decode(bytes)
  }
  return {
    path,
    kind: 'stream',
    handle: (stream) =>
      handle({
        metadata: (name) => stream.metadata(name),
        peer: stream.peer,
        signal: stream.signal,
        requests: decodeAll(stream.requests),
        send: (reply) => stream.send(encodeReply(response, reply)),
        drained: () => stream.drained(),
      }),
  }
}

const encodeReply = <Reply>(type: { encode: (reply: Reply) => Buffer }, reply: Reply | Uint8Array): Uint8Array =>
  reply instanceof Uint8Array ? reply : type.encode(reply)

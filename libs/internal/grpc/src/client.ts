/** A gRPC client for one server, with unary and streaming calls. */

import { constants, type OutgoingHttpHeaders } from 'node:http2'
import { createHandle, type Handle } from '@cluster/prelude'
import { type ReceiveOptions, receiveResponse } from './call.ts'
import { Connection, type GrpcClientOptions, setTimeoutAfterPendingIo } from './connection.ts'
import { GrpcError } from './errors.ts'
import { encodeFrame } from './frame.ts'
import { renderTimeout } from './headers.ts'
import type { Method } from './method.ts'

/** gRPC metadata: lower-case names and ASCII values. */
export type Metadata = Readonly<Record<string, string>>

/** The options of every call: the request headers, and a signal that cancels it with `grpc/cancelled`. */
export type StreamOptions = {
  readonly metadata?: Metadata | undefined
  readonly signal?: AbortSignal | undefined
}

/** The options of a unary call. */
export type CallOptions = StreamOptions & {
  /** Deadline of the whole call, including the connect; sent as `grpc-timeout`. Default: none. */
  readonly timeoutMs?: number | undefined
  /** Maximum time without data from the server. A large response may take longer in total. Default: none. */
  readonly idleTimeoutMs?: number | undefined
  /**
   * For a single request on a streaming method: half-close the stream only after the response has arrived. A proxy may
   * cancel a call that the client half-closes earlier.
   */
  readonly endsAfterAnswer?: boolean | undefined
}

/**
 * A bidirectional streaming call. Iteration yields the server's messages until the server ends the call; leaving the
 * loop cancels it. A slow loop applies backpressure.
 * @throws GrpcError during iteration, with the same codes as `GrpcClient.call`
 */
export type GrpcStream<Request, Response> = AsyncIterable<Response> & {
  /** Queues a message for the server. A failure of the call is thrown by the iteration. */
  readonly send: (request: Request) => void
  /** Half-closes the stream: the client sends no more messages. */
  readonly end: () => void
}

/** Makes calls, over the network or within the process. */
export type GrpcChannel = {
  /**
   * Makes a unary call.
   * @throws GrpcError with the server's status; `grpc/unavailable` if the server is unreachable, `grpc/cancelled` on
   *   abort, `grpc/deadline-exceeded`
   */
  readonly call: <Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options?: CallOptions,
  ) => Promise<Response>
  /** Starts a streaming call. Throws as `call` if the server is unreachable. */
  readonly open: <Request, Response>(
    method: Method<Request, Response>,
    options?: StreamOptions,
  ) => Promise<GrpcStream<Request, Response>>
}

/** A channel to one server on the network. */
export type GrpcClient = GrpcChannel &
  Handle & {
    /** The IP address of the server; `undefined` before the first connection. */
    readonly address: () => string | undefined
  }

/** Creates a client for one server. It connects at the first call. */
export function createGrpcClient(options: GrpcClientOptions): GrpcClient {
  const { url, messageSizeBytesMax: sizeBytesMax = 4 * 1024 * 1024 } = options
  const connection = new Connection(options)
  const headersFor = (path: string, metadata: Metadata | undefined) => ({
    ...metadata,
    [constants.HTTP2_HEADER_METHOD]: 'POST',
    [constants.HTTP2_HEADER_PATH]: path,
    [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
    te: 'trailers',
  })

  return {
    address: () => connection.address(),
    ...createHandle(() => connection.close()),

    async call(method, request, options = {}) {
      const headers = headersFor(method.path, options.metadata)
      if (options.timeoutMs !== undefined) Object.assign(headers, { 'grpc-timeout': renderTimeout(options.timeoutMs) })
      const frame = encodeFrame(method.request.encode(request))
      return method.response.decode(
        await callOnce(connection, { place: url + method.path, headers, frame, sizeBytesMax }, options),
      )
    },

    async open(method, { metadata, signal } = {}) {
      const place = url + method.path
      const stream = await connection.open(headersFor(method.path, metadata))
      const messages: Buffer[] = []
      let ended: { readonly error: GrpcError | undefined } | undefined
      let wake = (): void => undefined
      const cancel = receiveResponse(stream, {
        place,
        sizeBytesMax,
        onMessage: (message) => {
          messages.push(message)
          stream.pause()
          wake()
        },
        onEnd: (error) => {
          ended = { error }
          signal?.removeEventListener('abort', onAbort)
          wake()
        },
      })
      const onAbort = (): void => cancel(cancelled(place))
      signal?.addEventListener('abort', onAbort, { once: true })
      if (signal?.aborted === true) onAbort()

      async function* read() {
        try {
          for (;;) {
            const message = messages.shift()
            if (message !== undefined) yield method.response.decode(message)
            else if (ended?.error !== undefined) throw ended.error
            else if (ended !== undefined) return
            else {
              const woken = new Promise<void>((resolve) => {
                wake = resolve
              })
              stream.resume()
              await woken
            }
          }
        } finally {
          cancel(cancelled(place))
        }
      }
      return {
        send: (request) => void (stream.writable && stream.write(encodeFrame(method.request.encode(request)))),
        end: () => void stream.end(),
        [Symbol.asyncIterator]: read,
      }
    },
  }
}

type UnaryCall = Pick<ReceiveOptions, 'place' | 'sizeBytesMax'> & { headers: OutgoingHttpHeaders; frame: Buffer }

/** Sends one request message and resolves with the response message. */
function callOnce(connection: Connection, call: UnaryCall, options: CallOptions): Promise<Buffer> {
  const { place, headers, frame, sizeBytesMax } = call
  const { timeoutMs, idleTimeoutMs, endsAfterAnswer, signal } = options
  return new Promise((resolve, reject) => {
    let answer: Buffer | undefined
    let isSettled = false
    const settle = (error: GrpcError | undefined): void => {
      isSettled = true
      clearTimeout(deadline)
      clearTimeout(silence)
      signal?.removeEventListener('abort', onAbort)
      if (error !== undefined) reject(error)
      else if (answer === undefined) reject(new GrpcError('grpc/internal', `${place} ended without an answer`))
      else resolve(answer)
    }
    // Before the stream opens, nothing has been sent, so a retry is safe.
    let cancel = ({ code, message }: GrpcError): void => settle(new GrpcError(code, message, { mayHaveArrived: false }))
    const onAbort = (): void => cancel(cancelled(place))
    const giveUp = (limitMs: number): void => {
      if (isSettled) return
      connection.pingNow()
      cancel(new GrpcError('grpc/deadline-exceeded', `${place} did not answer within ${limitMs} ms`))
    }
    const deadline = timeoutMs === undefined ? undefined : setTimeoutAfterPendingIo(timeoutMs, () => giveUp(timeoutMs))
    let heardMs = performance.now()
    const onSilence = (limitMs: number): void => {
      if (performance.now() - heardMs < limitMs) silence?.refresh()
      else giveUp(limitMs)
    }
    const silence =
      idleTimeoutMs === undefined ? undefined : setTimeoutAfterPendingIo(idleTimeoutMs, () => onSilence(idleTimeoutMs))
    const onProgress = (): void => {
      heardMs = performance.now()
    }
    signal?.addEventListener('abort', onAbort, { once: true })
    if (signal?.aborted === true) onAbort()
    if (isSettled) return
    connection.open(headers).then((stream) => {
      const onMessage = (message: Buffer): void => {
        answer = message
        if (endsAfterAnswer !== true) return
        stream.end()
        settle(undefined)
      }
      cancel = receiveResponse(stream, { place, sizeBytesMax, onProgress, onMessage, onEnd: settle })
      if (isSettled) cancel(cancelled(place))
      else if (endsAfterAnswer === true) stream.write(frame)
      else stream.end(frame)
    }, settle)
  })
}

const cancelled = (place: string): GrpcError => new GrpcError('grpc/cancelled', `${place}: the caller gave up`)

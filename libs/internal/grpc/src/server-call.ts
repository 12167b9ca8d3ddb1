/**
 * One call on an HTTP/2 stream of the server: its framing, deadline, status and memory.
 * @see https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
import { constants, type IncomingHttpHeaders, type OutgoingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import type { Http2Handover, HttpPeer } from '@cluster/http'
import { countedBytesMax } from '@cluster/http'
import { describeError, type Logger } from '@cluster/prelude'
import { GrpcError, statusOf } from './errors.ts'
import { encodeFrame, encodeFrameHead, FrameReader } from './frame.ts'
import type { MethodHandler, ServerStream } from './handler.ts'
import { encodeGrpcMessageHeader, isGrpcContentType, parseTimeout } from './headers.ts'
import { MessageQueue } from './message-queue.ts'

/** What the calls of one connection share. */
export type CallContext = Http2Handover & {
  readonly findHandler: (path: string) => MethodHandler | undefined
  readonly messageSizeBytesMax: number
  readonly log: Logger
  readonly traffic: { receivedBytes: number; sentBytes: number }
  /** Records work for the client, in units of one small call. */
  readonly charge: (calls: number) => void
  readonly onReset: () => void
  readonly onClose: () => void
}

export const streamWindowBytes = 1024 * 1024
/** Above this size of unread requests the stream is paused, and above this size of unsent responses `send` is false. */
const highWaterBytes = 64 * 1024
/** A unary response of this size is not counted in the memory budget: it is smaller than the call, which `callsMax` bounds. */
const smallBytes = 2048
/** A longer message is not copied, and is written in pieces, so that a slow reader can be told from a stalled one. */
const pieceBytes = 256 * 1024
/** Decoding this much can take as long as a small call. */
const bytesPerCall = 4096
const timerMsMax = 2 ** 31 - 1

const okTrailers = { 'grpc-status': '0' }
// Node sets `endStream` on its copy of the options, which is much faster if the property exists.
const withTrailers = { waitForTrailers: true, sendDate: false, endStream: false }
const withoutBody = { endStream: true, sendDate: false }

export class Http2Call implements ServerStream {
  readonly #stream: ServerHttp2Stream
  readonly #headers: IncomingHttpHeaders
  readonly #context: CallContext
  readonly #frames: FrameReader
  #handler: MethodHandler | undefined
  #requests: MessageQueue | undefined
  #hasRequest = false
  #controller: AbortController | undefined
  #abortReason: GrpcError | undefined
  #deadline: NodeJS.Timeout | undefined
  /** Set when the call has its status. */
  #trailers: OutgoingHttpHeaders | undefined
  /** The frames and pieces that wait for the write in progress. */
  #unwritten: Uint8Array[] = []
  #unsentBytes = 0
  #isWriting = false
  #isEvicted = false
  #stall: NodeJS.Timeout | undefined
  #drainWaiters: (() => void)[] | undefined

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, context: CallContext) {
    this.#stream = stream
    this.#headers = headers
    this.#context = context
    this.#frames = new FrameReader(context.messageSizeBytesMax)
  }

  get peer(): HttpPeer {
    return this.#context.peer
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#abortReason !== undefined) this.#controller.abort(this.#abortReason)
    return this.#controller.signal
  }

  get requests(): MessageQueue {
    this.#requests ??= new MessageQueue(() => {
      if (!this.#stream.isPaused()) return
      this.#stream.resume()
      this.#holdInput()
    })
    return this.#requests
  }

  metadata(name: string): string | undefined {
    const value = this.#headers[name]
    return typeof value === 'string' ? value : value?.[0]
  }

  start(): void {
    const stream = this.#stream
    const { ':path': path = '', ':method': method, 'content-type': contentType = '' } = this.#headers
    stream.on('close', () => this.#onClose())
    // Node reports a stream in the next tick, so its reset may have been read already.
    if (stream.closed) return
    if (method !== 'POST' || !isGrpcContentType(contentType)) {
      this.#trailers = okTrailers
      stream.respond({ ':status': method === 'POST' ? 415 : 405 }, withoutBody)
      return
    }
    const handler = this.#context.findHandler(path)
    const encoding = this.metadata('grpc-encoding') ?? 'identity'
    const timeout = this.metadata('grpc-timeout')
    const timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : parseTimeout(timeout)
    if (handler === undefined) this.#abort('grpc/unimplemented', `unknown method ${path.slice(0, 200)}`)
    else if (encoding !== 'identity') this.#abort('grpc/unimplemented', 'compressed messages are not supported')
    else if (timeoutMs === undefined) this.#abort('grpc/internal', 'malformed grpc-timeout')
    else this.#accept(handler, timeoutMs)
  }

  #accept(handler: MethodHandler, timeoutMs: number): void {
    this.#handler = handler
    if (timeoutMs <= timerMsMax)
      this.#deadline = setTimeout(() => this.#abort('grpc/deadline-exceeded', 'context deadline exceeded'), timeoutMs)
    this.#stream.on('data', (chunk: Buffer) => this.#onData(chunk)).on('end', () => this.#onEnd())
    if (handler.kind === 'stream') void this.#runStream(handler.handle)
  }

  async #runStream(handle: (stream: ServerStream) => Promise<void>): Promise<void> {
    try {
      await handle(this)
      this.#finish(okTrailers)
    } catch (error) {
      this.#fail(error)
    }
  }

  async #runUnary(handler: MethodHandler & { kind: 'unary' }, request: Buffer): Promise<void> {
    try {
      const response = await handler.handle(request, this)
      if (response.length <= smallBytes && this.#respond()) {
        this.#trailers = okTrailers
        clearTimeout(this.#deadline)
        this.#context.traffic.sentBytes += 5 + response.length
        this.#stream.end(encodeFrame(response))
        return
      }
      this.#queue(response)
      this.#finish(okTrailers)
    } catch (error) {
      this.#fail(error)
    }
  }

  // --- input

  #onData(chunk: Buffer): void {
    const handler = this.#handler
    this.#context.charge(chunk.length / bytesPerCall)
    this.#context.traffic.receivedBytes += chunk.length
    if (this.#trailers !== undefined || this.#hasRequest || handler === undefined) return
    const hadInput = this.#frames.heldBytes > 0
    let messages: readonly Buffer[]
    try {
      messages = this.#frames.read(chunk)
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error
      this.#abort(error.code, error.details || error.message)
      return
    }
    const first = messages[0]
    if (handler.kind === 'stream') {
      this.#context.charge(messages.length / 4)
      for (const message of messages) this.requests.push(message)
      if (this.requests.sizeBytes > highWaterBytes) this.#stream.pause()
    } else if (first !== undefined) {
      this.#hasRequest = true
      void this.#runUnary(handler, first)
    }
    if (hadInput || this.#frames.heldBytes > 0 || this.#stream.isPaused()) this.#holdInput()
  }

  #onEnd(): void {
    // Node also ends the readable side of a stream that was reset.
    if (this.#hasRequest || this.#stream.aborted) return
    if (this.#handler?.kind === 'stream' && this.#frames.heldBytes === 0) this.requests.end()
    else this.#abort('grpc/internal', 'the request ended without a complete message')
  }

  #holdInput(): void {
    if (this.#stream.destroyed) return
    const { incoming } = this.#context.capacity
    // The client can still fill the window of a paused stream.
    const heldBytes = this.#frames.heldBytes + (this.#stream.isPaused() ? streamWindowBytes : 0)
    if (heldBytes > 0) incoming.hold(this, heldBytes)
    else incoming.leave(this)
  }

  // --- output

  send(message: Uint8Array): boolean {
    // Messages that are sent together are written together.
    if (this.#unwritten.length === 0) queueMicrotask(() => this.#write())
    this.#queue(message)
    return this.#trailers === undefined && this.#unsentBytes < highWaterBytes
  }

  drained(): Promise<void> {
    if (this.#trailers !== undefined || this.#unsentBytes < highWaterBytes) return Promise.resolve()
    return new Promise((resolve) => {
      this.#drainWaiters ??= []
      this.#drainWaiters.push(resolve)
    })
  }

  /** Sends the response headers, unless they are sent. Returns false if the call has ended. */
  #respond(): boolean {
    const stream = this.#stream
    if (this.#trailers !== undefined || stream.closed || stream.destroyed) return false
    if (!stream.headersSent) {
      stream.respond({ ':status': 200, 'content-type': this.#headers['content-type'] }, withTrailers)
      stream.on('wantTrailers', () => stream.sendTrailers(this.#trailers ?? okTrailers))
    }
    return true
  }

  #queue(message: Uint8Array): void {
    if (!this.#respond()) return
    if (message.length <= highWaterBytes) this.#unwritten.push(encodeFrame(message))
    else {
      this.#unwritten.push(encodeFrameHead(message.length))
      for (let at = 0; at < message.length; at += pieceBytes)
        this.#unwritten.push(message.subarray(at, at + pieceBytes))
    }
    this.#unsentBytes += 5 + message.length
    this.#context.traffic.sentBytes += 5 + message.length
    this.#holdOutput()
  }

  /** Writes about one piece, and ends the stream after the last. */
  #write(): void {
    const stream = this.#stream
    if (this.#isWriting || !stream.writable) return
    let [count, sizeBytes] = [0, 0]
    for (const part of this.#unwritten) {
      if (sizeBytes >= pieceBytes) break
      count += 1
      sizeBytes += part.length
    }
    const parts = this.#unwritten.splice(0, count)
    const bytes = parts.length > 1 ? Buffer.concat(parts, sizeBytes) : parts[0]
    if (this.#trailers !== undefined && this.#unwritten.length === 0) stream.end(bytes)
    else if (bytes !== undefined) {
      this.#isWriting = true
      stream.write(bytes, () => this.#onWritten(sizeBytes))
    }
    if (this.#unsentBytes >= highWaterBytes)
      this.#stall ??= setTimeout(() => this.evict(), this.#context.stallTimeoutMs)
  }

  #onWritten(sizeBytes: number): void {
    this.#isWriting = false
    this.#unsentBytes -= sizeBytes
    clearTimeout(this.#stall)
    this.#stall = undefined
    // The client is reading, so this call becomes the last to be evicted.
    this.#context.capacity.outgoingStreams.leave(this)
    if (this.#unsentBytes > 0) this.#holdOutput()
    this.#write()
    if (this.#unsentBytes < highWaterBytes) this.#wakeSenders()
  }

  #holdOutput(): void {
    if (this.#stream.destroyed) return
    this.#context.capacity.outgoingStreams.hold(this, Math.min(this.#unsentBytes, countedBytesMax))
  }

  #wakeSenders(): void {
    const waiters = this.#drainWaiters
    this.#drainWaiters = undefined
    if (waiters !== undefined) for (const resolve of waiters) resolve()
  }

  // --- ending

  #fail(error: unknown): void {
    if (this.#trailers !== undefined) return
    if (!(error instanceof GrpcError))
      this.#context.log.error('call failed', { path: this.#headers[':path'], reason: describeError(error).join('; ') })
    const { status, message } = statusOf(error)
    this.#finish({ 'grpc-status': String(status), 'grpc-message': encodeGrpcMessageHeader(message) })
  }

  /** Sends the status after the queued messages. */
  #finish(trailers: OutgoingHttpHeaders): void {
    if (this.#trailers !== undefined) return
    this.#trailers = trailers
    const stream = this.#stream
    clearTimeout(this.#deadline)
    this.#wakeSenders()
    if (stream.closed || stream.destroyed) return
    if (stream.headersSent) this.#write()
    // Trailers-only: Go's client does not accept two header blocks without a message between them.
    else stream.respond({ ':status': 200, 'content-type': this.#headers['content-type'], ...trailers }, withoutBody)
    if (!this.#hasRequest && !stream.readableEnded) this.#stopRequests()
  }

  /** Once the status is sent, tells a client that is still sending to stop (RFC 9113 §8.1). */
  #stopRequests(): void {
    const stream = this.#stream
    // Node sends trailers in an immediate of its own, and the reset must not overtake them.
    const close = (): void => void setImmediate(() => setImmediate(() => stream.close(constants.NGHTTP2_NO_ERROR)))
    if (stream.sentHeaders['grpc-status'] === undefined) stream.once('wantTrailers', close)
    else close()
    stream.resume()
  }

  /** Ends the call before its handler does. */
  #abort(code: GrpcError['code'], message: string): void {
    if (this.#trailers !== undefined) return
    const reason = new GrpcError(code, message)
    this.#abortReason = reason
    this.#fail(reason)
    if (this.#handler?.kind === 'stream') this.requests.abort(reason)
    this.#controller?.abort(reason)
  }

  /** Resets the call of a client that is too slow, and frees its buffers. */
  evict(): void {
    const reason = this.#unsentBytes > 0 ? 'too many answers that are not read' : 'too many large requests at once'
    this.#context.refusals.add(reason, this.peer.kind === 'tcp' ? this.peer.address : undefined)
    this.#unwritten = []
    this.#isEvicted = true
    this.#stream.destroy(new Error(reason))
  }

  #onClose(): void {
    const { capacity, onReset, onClose } = this.#context
    if (this.#stream.aborted && !this.#isEvicted) onReset()
    this.#abort('grpc/cancelled', 'context canceled')
    clearTimeout(this.#stall)
    capacity.incoming.leave(this)
    capacity.outgoingStreams.leave(this)
    onClose()
  }
}

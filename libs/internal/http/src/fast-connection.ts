/**
 * One connection of our HTTP/1.1 server. It parses requests, and passes them to the handler one at a time and in order.
 * Pipelined input is buffered up to `aheadSizeBytesMax`, and then reading pauses. Responses to requests that arrived
 * together are sent in one write.
 */
import type { Socket } from 'node:net'
import type { Logger } from '@cluster/prelude'
import { assert } from '@cluster/prelude'
import type { HostOriginCheck } from './browser-guard.ts'
import type { ConnectionLimiter, EvictableConnection } from './capacity.ts'
import type { DeadlineTracker } from './deadlines.ts'
import type { Exchange, ExchangeHandler, ExchangeLimits, ResponseStream } from './exchange.ts'
import type { HttpHeaders, HttpPeer } from './handler.ts'
import { type Http2Acceptor, type Http2Connection, startsWithPreface } from './http2-handover.ts'
import type { MemoryBudgetConsumer } from './memory-budget.ts'
import {
  badRequest,
  type ErrorResponse,
  findHeaderValue,
  headersTooLarge,
  isTokenByte,
  type ParsedHeaders,
  parseHeaderLines,
  parseRequestLine,
  type RequestLine,
  requestTooSlow,
  tooManyLargeRequests,
  validateRequestHead,
} from './parse-head.ts'
import { identifySocketPeer } from './peer.ts'
import type { RefusedConnectionLog } from './refusal-log.ts'
import { ChunkedReader, emptyBody, GrowableBodyBuffer } from './request-body.ts'
import { dateHeader, decodeLatin1, mayHaveBody, renderErrorResponse, statusLine } from './write-response.ts'

/** The state that all connections of a listener share. */
export type SharedListenerState = {
  readonly handler: ExchangeHandler
  readonly http2: Http2Acceptor | undefined
  readonly limits: Required<ExchangeLimits>
  readonly capacity: ConnectionLimiter
  readonly refusals: RefusedConnectionLog
  readonly log: Logger
  readonly deadlines: DeadlineTracker<Connection>
  readonly open: Set<Connection>
  guard: HostOriginCheck
  isUnix: boolean
  isClosing: boolean
}

/** The request line and headers are parsed in one pass up to this size; longer ones are scanned line by line. */
const firstLookBytes = 2048
/** Buffered output is flushed when it exceeds this size. */
const outputBytesMax = 64 * 1024
/** A longer response is written in pieces of this size, so that a slow reader can be told from a stalled one. */
const pieceBytes = 256 * 1024
/** Up to this size, a response body is appended to its headers, because copying is cheaper than a second write. */
const joinedBytesMax = 16 * 1024
/** A connection keeps the parsed headers of its last request up to this size, because most clients repeat them. */
const keptBlockBytesMax = 2048
/** Request headers above this size count against the memory budget during a streamed response, which may never end. */
const uncountedHeadBytes = 16 * 1024
/**
 * Lingering close: input is read and discarded for this long after the last response. Closing with unread data would
 * reset the connection, and the client could lose the response.
 */
const lingerMs = 2000
const lingerBytesMax = 64 * 1024 * 1024

/** Which timeout is running on a connection. `ahead`: reading is paused because of too much pipelined input. */
type Phase = 'none' | 'head' | 'body' | 'ahead' | 'stall' | 'linger'

/** A request whose head is parsed and whose body is incomplete. */
type Incoming = {
  readonly line: RequestLine
  readonly block: ParsedHeaders
  readonly body: GrowableBodyBuffer
  readonly chunked: ChunkedReader | undefined
  leftBytes: number
}

export class Connection implements EvictableConnection {
  readonly #socket: Socket
  readonly #context: SharedListenerState
  #peer: HttpPeer | undefined
  /** The input buffer. Its unread part is from `#from` to `#to`. */
  #input: Buffer | undefined
  #from = 0
  #to = 0
  #isOwnInput = false
  /** The number of unread bytes that were already scanned without finding the end of the head. */
  #scannedBytes = 0
  #hasSkippedEmptyLine = false
  #block: ParsedHeaders | undefined
  #incoming: Incoming | undefined
  #exchange: FastExchange | undefined
  /** The size of large request headers that stay in memory while their response is streamed. */
  #heldHeadBytes = 0
  #output = ''
  /** The part of a long response that is not written yet. */
  #rest: Buffer | undefined
  /** Handles by which the process-wide memory limits track this connection's buffered input and output. */
  #inputHolder: MemoryBudgetConsumer | undefined
  #outputHolder: MemoryBudgetConsumer | undefined
  /** Whether data has arrived since the last idle check. */
  #hasReceived = true
  #idleChecks = 0
  #phase: Phase = 'none'
  #isAdvancing = false
  #isBlocked = false
  #isHalfClosed = false
  #isEnding = false
  #isDiscarding = false
  #discardedBytes = 0
  /** Set until the first bytes have shown which protocol the client speaks. */
  #acceptHttp2: Http2Acceptor | undefined
  /** Set once an HTTP/2 server has the socket. This object then only stands for it in the listener's limits. */
  #http2: Http2Connection | undefined

  constructor(socket: Socket, context: SharedListenerState) {
    this.#socket = socket
    this.#context = context
    this.#acceptHttp2 = context.http2
    context.open.add(this)
    context.capacity.enter(this)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('end', () => this.#onEnd())
    socket.on('close', () => this.#onClose())
    socket.on('error', ignore)
  }

  get peer(): HttpPeer {
    this.#peer ??= identifySocketPeer(this.#socket, this.#context.isUnix)
    return this.#peer
  }

  get isHalfClosed(): boolean {
    return this.#isHalfClosed
  }

  get isBlocked(): boolean {
    return this.#isBlocked
  }

  get context(): SharedListenerState {
    return this.#context
  }

  // --- input

  #onData(chunk: Buffer): void {
    this.#hasReceived = true
    if (this.#isEnding || this.#isDiscarding) {
      this.#discardedBytes += chunk.length
      if (this.#discardedBytes > lingerBytesMax) this.destroy()
      return
    }
    this.#append(chunk)
    if (this.#acceptHttp2 !== undefined && !this.#detectHttp1(this.#acceptHttp2)) return
    if (this.#exchange === undefined && !this.#isBlocked) {
      this.#advance()
      return
    }
    if (this.#to - this.#from > this.#context.limits.aheadSizeBytesMax) {
      this.#socket.pause()
      this.#waitAhead()
    }
    this.#holdInput()
  }

  /** Returns true if the connection is HTTP/1. Otherwise it waits for more input, or hands the socket over. */
  #detectHttp1(accept: Http2Acceptor): boolean {
    const bytes = this.#input?.subarray(this.#from, this.#to) ?? Buffer.alloc(0)
    const isHttp2 = startsWithPreface(bytes)
    if (isHttp2 === undefined) this.#settle()
    else this.#acceptHttp2 = undefined
    if (isHttp2 === true) void this.#handOver(accept, bytes)
    return isHttp2 === false
  }

  async #handOver(accept: Http2Acceptor, received: Buffer): Promise<void> {
    const socket = this.#socket
    const { capacity, refusals, limits, log } = this.#context
    this.#stopWaiting()
    this.#dropInput()
    this.#holdInput()
    this.#http2 = { takeIdle: () => false, close: ignore }
    socket.pause().removeAllListeners('data').unshift(received)
    try {
      // A later turn: Node must not give the socket a new reader from within a read.
      await new Promise(setImmediate)
      this.#http2 = await accept({ socket, peer: this.peer, capacity, refusals, stallTimeoutMs: limits.stallTimeoutMs })
      if (this.#context.isClosing) this.#http2.close()
    } catch (error) {
      log.error('HTTP/2 connection failed', { reason: error instanceof Error ? error.message : String(error) })
      this.destroy()
    }
  }

  #waitAhead(): void {
    const isAhead = this.#exchange !== undefined && this.#socket.isPaused()
    if (isAhead && this.#phase === 'none') this.#wait('ahead', this.#context.limits.aheadTimeoutMs)
  }

  /** Counts large request headers against the memory limit for all connections, until their response ends. */
  holdHead(sizeBytes: number): void {
    if (sizeBytes <= uncountedHeadBytes || this.#socket.destroyed) return
    this.#heldHeadBytes = sizeBytes
    if (!this.#isAdvancing) this.#holdInput()
  }

  /** Counts this connection's buffered input against the memory limit that all connections of the process share. */
  #holdInput(): void {
    const heldBytes = (this.#input?.length ?? 0) + (this.#incoming?.body.heldBytes ?? 0) + this.#heldHeadBytes
    const { incoming } = this.#context.capacity
    if (heldBytes > 0) {
      this.#inputHolder ??= { evict: () => this.#evictInput() }
      incoming.hold(this.#inputHolder, heldBytes)
    } else if (this.#inputHolder !== undefined) {
      incoming.leave(this.#inputHolder)
      this.#inputHolder = undefined
    }
  }

  #evictInput(): void {
    this.#context.refusals.add('too many large requests at once', this.#socket.remoteAddress)
    if (this.#exchange === undefined && !this.#isBlocked) this.#refuse(tooManyLargeRequests)
    else this.destroy()
  }

  #append(chunk: Buffer): void {
    const input = this.#input
    if (input === undefined) {
      this.#input = chunk
      this.#from = 0
      this.#to = chunk.length
      this.#isOwnInput = false
      return
    }
    if (this.#isOwnInput && this.#to + chunk.length <= input.length) {
      // Append in place. Earlier bytes are never overwritten, because the handler may hold a body that points into
      // them.
      chunk.copy(input, this.#to)
      this.#to += chunk.length
      return
    }
    const unreadBytes = this.#to - this.#from
    const grown = Buffer.allocUnsafe(Math.max(512, 2 * (unreadBytes + chunk.length)))
    input.copy(grown, 0, this.#from, this.#to)
    chunk.copy(grown, unreadBytes)
    this.#input = grown
    this.#from = 0
    this.#to = unreadBytes + chunk.length
    this.#isOwnInput = true
  }

  /** Parses and dispatches requests until one awaits its response or more input is needed. */
  #advance(): void {
    if (this.#isAdvancing) return
    this.#isAdvancing = true
    while (
      this.#input !== undefined &&
      this.#from < this.#to &&
      this.#exchange === undefined &&
      !this.#isBlocked &&
      !this.#isEnding
    ) {
      const isRead =
        this.#incoming === undefined ? this.#readHead(this.#input) : this.#readBody(this.#input, this.#incoming)
      if (!isRead) break
    }
    this.#isAdvancing = false
    this.#settle()
  }

  /** After parsing: flushes output, accounts for buffered input, then closes the connection or starts a timeout. */
  #settle(): void {
    if (this.#output !== '') this.#flush()
    if (this.#from === this.#to) this.#dropInput()
    const isHolding = this.#input !== undefined || this.#incoming !== undefined || this.#heldHeadBytes > 0
    if (isHolding || this.#inputHolder !== undefined) this.#holdInput()
    if (this.#isEnding || this.#exchange !== undefined || this.#isBlocked) return
    const isBetween = this.#input === undefined && this.#incoming === undefined
    if (this.#isHalfClosed) {
      if (isBetween) this.#end()
      else this.#refuse(badRequest)
      return
    }
    // The listener is shutting down, so close this keep-alive connection now that it is between requests.
    if (isBetween && this.#context.isClosing) {
      this.#end()
      return
    }
    if (!isBetween && this.#phase === 'none') this.#wait('head', this.#context.limits.headTimeoutMs)
    if (this.#socket.isPaused()) this.#socket.resume()
  }

  #dropInput(): void {
    this.#input = undefined
    this.#from = 0
    this.#to = 0
    this.#scannedBytes = 0
  }

  /** Parses the request line and headers. Returns false if more input is needed. */
  #readHead(input: Buffer): boolean {
    const from = this.#from
    // RFC 9112 §2.2: one empty line before a request is ignored.
    if (input[from] === 0x0d) {
      if (this.#to - from < 2) return false
      if (input[from + 1] !== 0x0a || this.#hasSkippedEmptyLine) return this.#refuse(badRequest)
      this.#hasSkippedEmptyLine = true
      this.#from += 2
      return true
    }
    if (this.#scannedBytes === 0) {
      const text = input.toString('latin1', from, Math.min(this.#to, from + firstLookBytes))
      const lineEnd = text.indexOf('\r\n')
      if (lineEnd !== -1) {
        const block = this.#block
        if (block !== undefined && text.startsWith(block.text, lineEnd + 2)) {
          return this.#takeHead(
            input,
            parseRequestLine(text, 0, lineEnd),
            block,
            from + lineEnd + 2 + block.text.length,
          )
        }
        const end = text.indexOf('\r\n\r\n', lineEnd)
        if (end !== -1) return this.#takeNewHead(input, text, lineEnd, end + 4)
      }
    }
    const headBytes = this.#scanForEnd(input)
    if (typeof headBytes !== 'number') return headBytes === undefined ? false : this.#refuse(headBytes)
    const text = input.toString('latin1', from, from + headBytes)
    return this.#takeNewHead(input, text, text.indexOf('\r\n'), headBytes)
  }

  /**
   * Scans new input for the end of the head, and returns the head's size once it is complete. It rejects early a first
   * byte that cannot start a method, and a line that ends in a bare LF.
   */
  #scanForEnd(input: Buffer): number | ErrorResponse | undefined {
    const { headSizeBytesMax } = this.#context.limits
    if (!isTokenByte(input[this.#from] ?? 0)) return badRequest
    for (;;) {
      const at = this.#from + this.#scannedBytes
      const feed = input.indexOf(0x0a, at)
      if (feed === -1 || feed >= this.#to) break
      if (feed === this.#from || input[feed - 1] !== 0x0d) return badRequest
      this.#scannedBytes = feed + 1 - this.#from
      if (this.#scannedBytes > headSizeBytesMax) return headersTooLarge
      if (feed - 3 >= this.#from && input[feed - 2] === 0x0a) return this.#scannedBytes
    }
    return this.#to - this.#from > headSizeBytesMax ? headersTooLarge : undefined
  }

  #takeNewHead(input: Buffer, text: string, lineEnd: number, headBytes: number): boolean {
    if (headBytes > this.#context.limits.headSizeBytesMax) return this.#refuse(headersTooLarge)
    const line = parseRequestLine(text, 0, lineEnd)
    const block = this.#parseBlock(input, lineEnd + 2, headBytes)
    if (block.kind === 'refusal') return this.#refuse(line.kind === 'refusal' ? line : block)
    if (block.text.length <= keptBlockBytesMax) this.#block = block
    return this.#takeHead(input, line, block, this.#from + headBytes)
  }

  #parseBlock(input: Buffer, from: number, to: number): ParsedHeaders | ErrorResponse {
    // Decode again from the buffer: a slice of the request's text would keep the request line in memory with the block.
    const block = parseHeaderLines(input.toString('latin1', this.#from + from, this.#from + to))
    if (block.kind === 'refusal') return block
    const refusal = this.#context.guard((name) => findHeaderValue(block, name))
    if (refusal !== undefined) {
      this.#context.refusals.add(refusal.reason, this.#socket.remoteAddress)
      return refusal
    }
    return block
  }

  #takeHead(input: Buffer, line: RequestLine | ErrorResponse, block: ParsedHeaders, headEnd: number): boolean {
    if (line.kind === 'refusal') return this.#refuse(line)
    const refusal = validateRequestHead(line, block)
    if (refusal !== undefined) return this.#refuse(refusal)
    this.#from = headEnd
    this.#scannedBytes = 0
    this.#hasSkippedEmptyLine = false
    const lengthBytes = block.contentLengthBytes
    if (lengthBytes <= 0 && !block.isChunked) return this.#dispatch(line, block, emptyBody, false)
    const { bodySizeBytesMax, bodyTimeoutMs } = this.#context.limits
    if (lengthBytes > 0 && lengthBytes <= this.#to - headEnd && lengthBytes <= bodySizeBytesMax) {
      this.#from = headEnd + lengthBytes
      return this.#dispatch(line, block, input.subarray(headEnd, headEnd + lengthBytes), false)
    }
    if (block.expects === 'continue' && line.minorVersion === 1) {
      // With Expect: 100-continue, an oversized body is rejected before the client sends it.
      if (lengthBytes > bodySizeBytesMax) return this.#dispatch(line, block, emptyBody, true)
      this.#output += 'HTTP/1.1 100 Continue\r\n\r\n'
    }
    const chunked = block.isChunked ? new ChunkedReader() : undefined
    this.#incoming = { line, block, body: new GrowableBodyBuffer(bodySizeBytesMax), chunked, leftBytes: lengthBytes }
    this.#wait('body', bodyTimeoutMs)
    return true
  }

  #readBody(input: Buffer, incoming: Incoming): boolean {
    const { line, block, body, chunked } = incoming
    let isWhole: boolean
    if (chunked === undefined) {
      const taken = Math.min(incoming.leftBytes, this.#to - this.#from)
      body.append(input, this.#from, this.#from + taken)
      this.#from += taken
      incoming.leftBytes -= taken
      isWhole = incoming.leftBytes === 0
    } else {
      const progress = chunked.read(input, this.#from, this.#to, body)
      if (progress.kind === 'refusal') return this.#refuse(progress)
      this.#from = progress.readTo
      isWhole = progress.kind === 'done'
    }
    if (!isWhole && !body.isCut) return false
    this.#incoming = undefined
    return this.#dispatch(line, block, body.whole(), body.isCut)
  }

  #dispatch(line: RequestLine, block: ParsedHeaders, body: Uint8Array, isBodyCut: boolean): boolean {
    if (this.#phase !== 'none') this.#stopWaiting()
    if (isBodyCut) {
      this.#isDiscarding = true
      this.#dropInput()
    }
    const exchange = new FastExchange(this, line, block, body, isBodyCut)
    this.#exchange = exchange
    try {
      this.#context.handler(exchange)
    } catch (error) {
      exchange.fail(error)
    }
    return true
  }

  // --- output

  /** Sends a part of a streamed response. @returns false if the caller should wait for a drain */
  send(text: string, bytes: Uint8Array | undefined): boolean {
    if (this.#socket.destroyed) return false
    this.#output += text
    if (bytes !== undefined) this.#writeBytes(bytes)
    if (!this.#isAdvancing) this.#flush()
    return !this.#isBlocked
  }

  /** Sends a complete response or the end of a streamed one, and continues with the next request. */
  finish(text: string, bytes: Uint8Array | undefined, isKept: boolean): void {
    this.#exchange = undefined
    this.#heldHeadBytes = 0
    if (this.#phase === 'ahead') this.#stopWaiting()
    if (this.#socket.destroyed) return
    if (bytes === undefined && text.length <= pieceBytes) {
      this.#output += text
    } else if (bytes === undefined) {
      this.#writeLong(Buffer.from(text, 'latin1'))
    } else {
      this.#output += text
      if (bytes.length > pieceBytes) this.#writeLong(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength))
      else this.#writeBytes(bytes)
    }
    if (this.#output.length > outputBytesMax) this.#flush()
    if (!isKept) this.#end()
    else if (!this.#isAdvancing) this.#advance()
  }

  #writeBytes(bytes: Uint8Array): void {
    if (bytes.length <= joinedBytesMax) {
      this.#output += decodeLatin1(bytes)
      return
    }
    this.#socket.cork()
    this.#flush()
    this.#socket.write(bytes)
    this.#socket.uncork()
    this.#checkBackpressure(bytes)
  }

  /** Writes the last part of a response in pieces. Nothing else is written until it is done. */
  #writeLong(bytes: Buffer): void {
    this.#flush()
    this.#rest = bytes
    if (!this.#isBlocked) this.#writePieces()
  }

  #writePieces(): void {
    while (this.#rest !== undefined && !this.#isBlocked) {
      const rest: Buffer = this.#rest
      this.#rest = rest.length > pieceBytes ? rest.subarray(pieceBytes) : undefined
      this.#socket.write(rest.subarray(0, pieceBytes))
      this.#checkBackpressure(rest)
    }
  }

  #flush(): void {
    const output = this.#output
    if (output === '') return
    this.#output = ''
    this.#socket.write(output, 'latin1')
    this.#checkBackpressure()
  }

  /**
   * If the write buffer is too full, starts the stall timeout and counts it against the process's memory limit.
   * @param written a buffer that other connections may be sending too, which is counted only once
   */
  #checkBackpressure(written?: Uint8Array): void {
    const { writeHighWaterBytes, stallTimeoutMs } = this.#context.limits
    if (this.#isBlocked || this.#socket.writableLength <= writeHighWaterBytes) return
    this.#isBlocked = true
    this.#wait('stall', stallTimeoutMs)
    this.#socket.once('drain', () => this.#onDrain())
    this.#outputHolder ??= { evict: () => this.#evictOutput() }
    const ownBytes = Math.max(0, this.#socket.writableLength - (written?.length ?? 0))
    this.#context.capacity.outgoing.hold(this.#outputHolder, ownBytes, written)
  }

  #evictOutput(): void {
    this.#context.refusals.add('too many answers that are not read', this.#socket.remoteAddress)
    this.destroy()
  }

  #leaveOutput(): void {
    if (this.#outputHolder !== undefined) this.#context.capacity.outgoing.leave(this.#outputHolder)
  }

  #onDrain(): void {
    this.#isBlocked = false
    this.#stopWaiting()
    // The client is reading again, so its unsent output no longer counts against the process's memory limit.
    this.#leaveOutput()
    this.#writePieces()
    if (this.#isBlocked) return
    this.#waitAhead()
    if (this.#isEnding) this.#endNow()
    else if (this.#exchange !== undefined) this.#exchange.drained()
    else this.#advance()
  }

  /** Sends an error response and closes. Returns true ("input was handled"), so parse methods can return it. */
  #refuse(refusal: ErrorResponse): true {
    this.#output += renderErrorResponse(refusal)
    this.#end()
    return true
  }

  /** Rejects a new connection before its first request. */
  reject(refusal: ErrorResponse): void {
    this.#refuse(refusal)
  }

  #end(): void {
    this.#isEnding = true
    this.#incoming = undefined
    this.#dropInput()
    this.#flush()
    if (this.#rest === undefined) this.#endNow()
  }

  #endNow(): void {
    this.#socket.end()
    this.#wait('linger', lingerMs)
    // Keep reading, or the client's FIN is never seen and the socket stays open.
    if (this.#socket.isPaused()) this.#socket.resume()
  }

  // --- closing

  #onEnd(): void {
    this.#isHalfClosed = true
    if (this.#http2 !== undefined) return void this.#socket.destroy()
    if (this.#isEnding) return
    if (this.#exchange === undefined) this.#settle()
    else this.#exchange.clientEnded()
  }

  #onClose(): void {
    this.#context.open.delete(this)
    this.#context.capacity.leave(this)
    this.#stopWaiting()
    this.#dropInput()
    this.#incoming = undefined
    this.#heldHeadBytes = 0
    this.#holdInput()
    this.#rest = undefined
    this.#leaveOutput()
    this.#exchange?.gone()
    this.#exchange = undefined
  }

  /** No request or response is in progress. */
  get #isIdle(): boolean {
    const isBetween = this.#exchange === undefined && this.#incoming === undefined && this.#input === undefined
    return isBetween && !this.#isBlocked && !this.#isEnding
  }

  closeIfIdle(): void {
    if (this.#http2 !== undefined) this.#http2.close()
    else if (this.#isIdle) this.destroy()
  }

  evictIfIdle(): boolean {
    if (this.#http2 !== undefined) this.#hasReceived = !this.#http2.takeIdle()
    const isSilent = (this.#isIdle || this.#phase === 'ahead' || this.#phase === 'linger') && !this.#hasReceived
    this.#hasReceived = false
    if (isSilent) this.destroy()
    return isSilent
  }

  /** Called at each idle check. Closes the connection after this many consecutive checks without activity. */
  closeAfterIdleChecks(checks: number): void {
    if (this.#http2 !== undefined) this.#hasReceived = !this.#http2.takeIdle()
    this.#idleChecks = this.#hasReceived || !this.#isIdle ? 0 : this.#idleChecks + 1
    this.#hasReceived = false
    if (this.#idleChecks >= checks) this.destroy()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  #wait(phase: Phase, delayMs: number): void {
    this.#phase = phase
    this.#context.deadlines.start(this, delayMs)
  }

  #stopWaiting(): void {
    if (this.#phase === 'none') return
    this.#phase = 'none'
    this.#context.deadlines.stop(this)
  }

  onDeadline(): void {
    const phase = this.#phase
    this.#phase = 'none'
    if (phase === 'head' || phase === 'body') this.#refuse(requestTooSlow)
    else if (phase === 'linger' && this.#socket.writableLength > 0)
      this.#wait('stall', this.#context.limits.stallTimeoutMs)
    else this.destroy()
  }
}

const ignore = (): void => undefined

/** A request in progress, and the state of its response. */
class FastExchange implements Exchange, ResponseStream {
  readonly method: string
  readonly target: string
  body: Uint8Array
  readonly isBodyCut: boolean
  readonly #connection: Connection
  readonly #block: ParsedHeaders
  readonly #minorVersion: 0 | 1
  #state: 'open' | 'streaming' | 'done' | 'gone' = 'open'
  #isChunked = false
  #isBodyless = false
  #onGone: (() => void)[] | undefined
  #onDrain: (() => void) | undefined

  constructor(connection: Connection, line: RequestLine, block: ParsedHeaders, body: Uint8Array, isBodyCut: boolean) {
    this.method = line.method
    this.target = line.target
    this.body = body
    this.isBodyCut = isBodyCut
    this.#connection = connection
    this.#block = block
    this.#minorVersion = line.minorVersion
  }

  get peer(): HttpPeer {
    return this.#connection.peer
  }

  header(name: string): string | undefined {
    return findHeaderValue(this.#block, name)
  }

  headers(): HttpHeaders {
    const { text, positions } = this.#block
    const part = (at: number): string => text.slice(positions[at], positions[at + 1])
    return Array.from({ length: positions.length / 4 }, (_, field) => [part(4 * field), part(4 * field + 2)] as const)
  }

  respond(status: number, head: string, body: string | Uint8Array): void {
    if (this.#state === 'gone') return
    assert(this.#state === 'open', 'an exchange is answered once')
    this.#state = 'done'
    const isKept = this.#isKept()
    const end = this.#connectionHeader(isKept)
    if (!mayHaveBody(status)) {
      this.#connection.finish(
        `${statusLine(status, this.#minorVersion)}${head}${dateHeader()}${end}`,
        undefined,
        isKept,
      )
      return
    }
    const whole = `${statusLine(status, this.#minorVersion)}${head}${dateHeader()}Content-Length: ${body.length}\r\n${end}`
    if (this.method === 'HEAD') this.#connection.finish(whole, undefined, isKept)
    else if (typeof body === 'string') this.#connection.finish(whole + body, undefined, isKept)
    else this.#connection.finish(whole, body, isKept)
  }

  stream(status: number, head: string): ResponseStream {
    if (this.#state === 'gone') return this
    assert(this.#state === 'open', 'an exchange is answered once')
    this.#state = 'streaming'
    this.body = emptyBody
    this.#connection.holdHead(this.target.length + this.#block.text.length)
    const hasBody = mayHaveBody(status)
    this.#isBodyless = !hasBody || this.method === 'HEAD'
    this.#isChunked = hasBody && this.#minorVersion === 1
    const coding = this.#isChunked ? 'Transfer-Encoding: chunked\r\n' : ''
    const end = this.#connectionHeader(this.#isStreamKept())
    this.#connection.send(`${statusLine(status, this.#minorVersion)}${head}${dateHeader()}${coding}${end}`, undefined)
    return this
  }

  write(chunk: string | Uint8Array): boolean {
    if (this.#state === 'gone') return false
    assert(this.#state === 'streaming', 'an answer is written between its beginning and its end')
    // An empty chunk would end the body.
    if (this.#isBodyless || chunk.length === 0) return this.#connection.send('', undefined)
    if (!this.#isChunked) {
      return typeof chunk === 'string' ? this.#connection.send(chunk, undefined) : this.#connection.send('', chunk)
    }
    if (typeof chunk === 'string') return this.#connection.send(this.#coded(chunk), undefined)
    this.#connection.send(`${chunk.length.toString(16)}\r\n`, chunk)
    return this.#connection.send('\r\n', undefined)
  }

  onDrain(callback: () => void): void {
    if (this.#state !== 'streaming') return
    if (this.#connection.isBlocked) this.#onDrain = callback
    else queueMicrotask(() => this.#call(callback))
  }

  end(last: string | Uint8Array = ''): void {
    if (this.#state === 'gone') return
    assert(this.#state === 'streaming', 'an answer is ended once')
    const isShort = typeof last === 'string' && !this.#isBodyless
    if (!isShort) this.write(last)
    const rest = isShort ? this.#coded(last) : ''
    this.#state = 'done'
    const isKept = this.#isStreamKept()
    this.#connection.finish(this.#isChunked && !this.#isBodyless ? `${rest}0\r\n\r\n` : rest, undefined, isKept)
  }

  /** Frames text as a chunk if the response is chunked. */
  #coded(text: string): string {
    return this.#isChunked && text !== '' ? `${text.length.toString(16)}\r\n${text}\r\n` : text
  }

  abort(): void {
    if (this.#state === 'streaming') this.#connection.destroy()
  }

  get isGone(): boolean {
    return this.#state === 'gone' || this.#connection.isHalfClosed
  }

  onGone(callback: () => void): void {
    if (this.#state === 'done') return
    if (this.#state === 'gone') {
      queueMicrotask(() => this.#call(callback))
      return
    }
    this.#onGone ??= []
    this.#onGone.push(callback)
    if (this.#connection.isHalfClosed) queueMicrotask(() => this.clientEnded())
  }

  /**
   * The client has half-closed, and may or may not still be reading. If the handler registered `onGone`, this counts as
   * a disconnect, after a last chance to respond in the callback. Otherwise the handler still responds.
   */
  clientEnded(): void {
    if (this.#onGone === undefined || this.#state === 'done' || this.#state === 'gone') return
    this.#tellGone()
    if (this.#state === 'open' || this.#state === 'streaming') this.#connection.destroy()
  }

  /** The connection has closed. */
  gone(): void {
    if (this.#state === 'done') return
    this.#state = 'gone'
    this.#onDrain = undefined
    this.#tellGone()
  }

  drained(): void {
    const callback = this.#onDrain
    this.#onDrain = undefined
    if (callback !== undefined) this.#call(callback)
  }

  /** Runs a handler's callback. An exception fails only this request, and not the process. */
  #call(callback: () => void): void {
    try {
      callback()
    } catch (error) {
      this.fail(error)
    }
  }

  /** Handles an exception from the request handler: sends 500, or closes the connection if the response has begun. */
  fail(error: unknown): void {
    const { log } = this.#connection.context
    const reason = error instanceof Error ? error.message : String(error)
    log.error('request failed', { method: this.method, target: this.target, reason })
    if (this.#state === 'open') this.respond(500, 'Content-Type: text/plain; charset=utf-8\r\n', 'internal error\n')
    else if (this.#state === 'streaming') this.#connection.destroy()
  }

  #tellGone(): void {
    const callbacks = this.#onGone
    this.#onGone = undefined
    if (callbacks !== undefined) for (const callback of callbacks) this.#call(callback)
  }

  #isKept(): boolean {
    if (this.isBodyCut || this.#connection.context.isClosing) return false
    return !this.#block.wantsClose && (this.#minorVersion === 1 || this.#block.wantsKeepAlive)
  }

  /** Without chunked encoding, only closing the connection can end a streamed body. */
  #isStreamKept(): boolean {
    return this.#isKept() && (this.#isChunked || this.#isBodyless)
  }

  /** The `Connection` header if one is needed, and the empty line that ends the head. */
  #connectionHeader(isKept: boolean): string {
    if (!isKept) return 'Connection: close\r\n\r\n'
    return this.#minorVersion === 1 ? '\r\n' : 'Connection: keep-alive\r\n\r\n'
  }
}

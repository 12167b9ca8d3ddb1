/** An HTTP/2 connection to one server. It opens on demand or after a failure, and sends keepalives during calls. */
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type OutgoingHttpHeaders } from 'node:http2'
import {
  type ClientTls,
  createTlsConnector,
  HttpError,
  isRequestNotSentError,
  type ServerOwnerPolicy,
  systemErrorCode,
  type TlsConnector,
  toHttpError,
  verifyServerOwner,
} from '@cluster/http'
import type { Logger } from '@cluster/prelude'
import { GrpcError } from './errors.ts'

/** The options of `createGrpcClient`. Only `url` is required. */
export type GrpcClientOptions = {
  /** `http://HOST:PORT`, or `https://` for TLS. */
  readonly url: string
  /** Connect to this unix socket; `url` then only names the server. */
  readonly socketPath?: string | undefined
  readonly tls?: ClientTls | undefined
  /** For `http://` on a loopback address: no call is made to a server of another user than these. */
  readonly serverOwners?: ServerOwnerPolicy | undefined
  /** Logs reloads of the TLS files. */
  readonly log?: Logger | undefined
  /** The timeout for establishing the connection. Default 5000. */
  readonly connectTimeoutMs?: number | undefined
  /** Interval of keepalive pings while calls are open. Default 10,000; many servers reject less than 5000. */
  readonly keepAliveMs?: number | undefined
  /** Timeout of a keepalive ping. Default 5000. */
  readonly keepAliveTimeoutMs?: number | undefined
  /** Maximum size of a response message. Default 4 MiB. */
  readonly messageSizeBytesMax?: number | undefined
}

/** Flow-control window of each stream and of the connection. The default of 64 KiB would stall large responses. */
const windowSizeBytes = 4 * 1024 * 1024

const defaults = { connectTimeoutMs: 5000, keepAliveMs: 10_000, keepAliveTimeoutMs: 5000 }

export class Connection {
  readonly #options: GrpcClientOptions
  #session: Promise<ClientHttp2Session> | undefined
  #tls: Promise<TlsConnector> | undefined
  #openCalls = 0
  #pingedMs = Number.NEGATIVE_INFINITY
  #isClosed = false
  #address: string | undefined

  constructor(options: GrpcClientOptions) {
    this.#options = options
  }

  /** The IP address that the host name resolved to at the last connect. */
  address(): string | undefined {
    return this.#address
  }

  /**
   * Opens the stream of one call.
   * @throws GrpcError `grpc/unavailable` if the server is unreachable
   */
  async open(headers: OutgoingHttpHeaders): Promise<ClientHttp2Stream> {
    this.#session ??= this.#connect()
    const session = await this.#session
    let stream: ClientHttp2Stream
    try {
      stream = session.request(headers)
    } catch (cause) {
      const message = `${this.#options.url} has just ended the connection`
      throw new GrpcError('grpc/unavailable', message, { cause, mayHaveArrived: false })
    }
    this.#openCalls += 1
    stream.on('close', () => {
      this.#openCalls -= 1
    })
    return stream
  }

  /** Pings the server now, because a call has timed out. At most once in each keepalive interval. */
  pingNow(): void {
    const nowMs = performance.now()
    if (nowMs - this.#pingedMs < (this.#options.keepAliveMs ?? defaults.keepAliveMs)) return
    this.#pingedMs = nowMs
    this.#session?.then((session) => this.#checkAlive(session)).catch(() => undefined)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const session = await this.#session?.catch(() => undefined)
    session?.destroy()
  }

  async #secure(): Promise<TlsConnector | undefined> {
    const { url, tls = {}, log } = this.#options
    if (!url.startsWith('https:')) return undefined
    this.#tls ??= createTlsConnector(tls, log)
    try {
      return await this.#tls
    } catch (error) {
      throw toConnectionError(error, url)
    }
  }

  #connect(): Promise<ClientHttp2Session> {
    const connecting = this.#secure().then((secure) =>
      this.#open(secure, () => {
        if (this.#session === connecting) this.#session = undefined
      }),
    )
    return connecting
  }

  /** @param forget called when the session accepts no new streams */
  #open(secure: TlsConnector | undefined, forget: () => void): Promise<ClientHttp2Session> {
    const {
      url,
      socketPath,
      serverOwners,
      connectTimeoutMs = defaults.connectTimeoutMs,
      keepAliveMs = defaults.keepAliveMs,
    } = this.#options
    if (this.#isClosed)
      throw new GrpcError('grpc/cancelled', `the client of ${url} is closed`, { mayHaveArrived: false })
    return new Promise<ClientHttp2Session>((resolve, reject) => {
      const session = connect(url, {
        ...secure?.options(),
        path: socketPath,
        settings: { enablePush: false, initialWindowSize: windowSizeBytes },
        // In megabytes. Node resets streams above this limit; the frame reader limits the size of a message.
        maxSessionMemory: 1024,
      })
      secure?.guard(session.socket)
      const timer = setTimeout(() => {
        const text = `${url} took more than ${connectTimeoutMs} ms to connect`
        const hint = 'check the address, firewalls, and that the machine runs'
        session.destroy(new HttpError('http/connect-timeout', text, { hint }))
      }, connectTimeoutMs)
      // Many servers close a connection that is pinged while no call is open.
      const keepAlive = setInterval(() => {
        if (this.#openCalls > 0) this.#checkAlive(session)
      }, keepAliveMs).unref()
      const onEnd = (error?: unknown): void => {
        clearTimeout(timer)
        clearInterval(keepAlive)
        forget()
        reject(toConnectionError(error, url))
      }
      session.on('error', onEnd)
      session.on('close', onEnd)
      // After GOAWAY the server finishes open streams but accepts no new ones.
      session.on('goaway', forget)
      const onVerified = (): void => {
        clearTimeout(timer)
        resolve(session)
      }
      session.on('connect', (_, socket) => {
        // After a TLS alert, such as for an expired client certificate, the session waits for this before it reports its end.
        socket.once('error', () => socket.destroy())
        session.setLocalWindowSize(windowSizeBytes)
        this.#address = session.socket.remoteAddress
        if (serverOwners === undefined || socketPath !== undefined || url.startsWith('https:')) onVerified()
        else verifyServerOwner(socket, serverOwners).then(onVerified, (error: Error) => session.destroy(error))
      })
    })
  }

  #checkAlive(session: ClientHttp2Session): void {
    const { url, keepAliveTimeoutMs = defaults.keepAliveTimeoutMs } = this.#options
    if (session.destroyed) return
    let hasAnswered = false
    const timer = setTimeoutAfterPendingIo(keepAliveTimeoutMs, () => {
      if (hasAnswered) return
      const text = `${url} has not answered for ${keepAliveTimeoutMs} ms`
      const hint = 'check that the server is not overloaded or stopped'
      session.destroy(new HttpError('http/timeout', text, { hint }))
    })
    session.ping(() => {
      hasAnswered = true
      clearTimeout(timer)
    })
  }
}

/**
 * A timer that fires only after pending input has been read. Otherwise a process that was busy or suspended would
 * report a timeout although the response has arrived.
 */
export const setTimeoutAfterPendingIo = (delayMs: number, onTime: () => void): NodeJS.Timeout =>
  setTimeout(() => setImmediate(onTime), delayMs)

/** Converts a connection error to the error of a call. */
export function toConnectionError(error: unknown, url: string): GrpcError {
  if (error instanceof GrpcError) return error
  const cause = systemErrorCode(error) === 'ERR_HTTP2_ERROR' ? notHttp2(error, url) : toHttpError(error, url)
  return new GrpcError('grpc/unavailable', `the connection to ${url} failed`, {
    hint: cause.hint,
    cause,
    mayHaveArrived: !isRequestNotSentError(cause),
  })
}

const notHttp2 = (cause: unknown, url: string): HttpError =>
  new HttpError('http/invalid-answer', `${url} does not speak HTTP/2`, {
    hint: 'check the address: another protocol may be spoken there, or TLS',
    cause,
  })

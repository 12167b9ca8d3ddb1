/** The HTTP transport interface of the API client. Node, browsers and in-process handlers each implement it. */
import type { HttpHeaders, MessageSocket } from '@cluster/http'

export type FleetRequest = {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE' | 'PATCH'
  /** Path and query, relative to the endpoint: `/fleet/v1/units`. */
  readonly path: string
  /** Includes the `Content-Type` of the body. */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** JSON text, or the bytes of a large file. */
  readonly body?: string | Uint8Array<ArrayBuffer> | undefined
  /** The reply is a stream: with status 200, the transport returns `stream` and leaves `body` empty. */
  readonly isStream?: boolean | undefined
  /** Asks for a WebSocket: with status 101, the transport returns `socket`. A browser's transport cannot. */
  readonly isWebSocket?: boolean | undefined
  /** For a proxy: whatever the status, the transport returns `raw`, and the body in `stream` as it was sent. */
  readonly isRaw?: boolean | undefined
  /** Turns failover off: a transport with several endpoints uses only this one, which is from an earlier `raw`. */
  readonly endpoint?: string | undefined
  /** The request may be resent although it may have been applied. */
  readonly isIdempotent?: boolean | undefined
  /** Extends the transport's timeout. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export type FleetResponse = {
  readonly status: number
  readonly body: string
  /** The body as it arrives, if the request had `isStream`. Throws like the transport itself. */
  readonly stream?: AsyncIterable<Uint8Array> | undefined
  readonly socket?: MessageSocket | undefined
  /** The endpoint that has answered, and its headers, if the request had `isRaw` and went over a network. */
  readonly raw?: { readonly endpoint: string; readonly headers: HttpHeaders } | undefined
  /** Texts of `Warning` headers with code 299, decoded. */
  readonly warnings: readonly string[]
  /** The value of `Fleet-Error-Code`. */
  readonly errorCode?: string | undefined
}

/**
 * Sends one request. It resolves for every HTTP status, including errors.
 *
 * @throws FleetApiError `fleet-api/unreachable`, `fleet-api/timeout`, `fleet-api/invalid-answer`, `fleet-api/aborted`
 */
export type FleetTransport = (request: FleetRequest) => Promise<FleetResponse>

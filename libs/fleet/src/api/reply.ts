/** The results of a route's handler, and their HTTP form. Source: docs/rules/fleet.md §8 "Error body". */
import { encodeWire, type Route, renderError } from '@cluster/fleet-api/internal'
import type { HttpBody, HttpHeaders, HttpResponse } from '@cluster/http/internal/portable'
import { runYielding } from '../yielding.ts'
import { renderGoJsonYielding } from './render-json.ts'

/** Why a request is refused, and what to do. */
export type Reason = { readonly text: string; readonly hint: string }

/** A reply with an error status. */
export type ErrorReply = {
  readonly kind: 'error-reply'
  readonly status: number
  readonly message: string
  readonly refusal?: Reason
  readonly headers: HttpHeaders
}

export const errorReply = (status: number, message: string, headers: HttpHeaders = []): ErrorReply => ({
  kind: 'error-reply',
  status,
  message,
  headers,
})

/** The message has both parts, for clients that print it as it is. */
export const refusalReply = (status: number, { text, hint }: Reason): ErrorReply => ({
  ...errorReply(status, `${text}\n  ${hint}`),
  refusal: { text, hint },
})

/** A route's reply with extra headers, or with a status other than 200 (204 if it has no body). */
export type CustomReply<Value> = {
  readonly kind: 'custom-reply'
  readonly value: Value
  readonly status?: number
  readonly headers?: HttpHeaders
  readonly onWebSocket?: HttpResponse['onWebSocket']
}

export const customReply = <Value>(
  value: Value,
  head: Pick<CustomReply<Value>, 'status' | 'headers' | 'onWebSocket'>,
): CustomReply<Value> => ({ kind: 'custom-reply', value, ...head })

const hasKind = <Reply extends { readonly kind: string }>(value: unknown, kind: Reply['kind']): value is Reply =>
  typeof value === 'object' && value !== null && 'kind' in value && value.kind === kind

export const jsonContentType = ['Content-Type', 'application/json'] as const

export const errorResponse = ({ status, message, refusal, headers }: ErrorReply): HttpResponse => ({
  status,
  headers: [jsonContentType, ...headers],
  body: renderError(status, message, refusal),
})

/** Encodes a handler's result as its route declares. */
export async function encodeRouteResponse({ reply }: Route, result: unknown): Promise<HttpResponse> {
  if (hasKind<ErrorReply>(result, 'error-reply')) return errorResponse(result)
  const custom = hasKind<CustomReply<unknown>>(result, 'custom-reply') ? result : customReply(result, {})
  const { value, headers = [], status = value === undefined ? 204 : 200, onWebSocket } = custom
  if (onWebSocket !== undefined) return { status: 101, onWebSocket }
  if (reply === undefined || value === undefined) {
    return { status, headers: status === 204 ? headers : [['Content-Length', '0'], ...headers] }
  }
  // The cast is safe: if a route declares a media type, its handler's type requires an `HttpBody`.
  if (typeof reply === 'string')
    return { status, headers: [['Content-Type', reply], ...headers], body: value as HttpBody }
  const body = await runYielding(renderGoJsonYielding(encodeWire(reply, value)))
  return { status, headers: [jsonContentType, ...headers], body }
}

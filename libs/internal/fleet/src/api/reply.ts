/** The results of a route's handler, and their HTTP form. Source: docs/rules/fleet.md §8 "Error body". */
import type { FleetRefusal } from '@cluster/fleet-api'
import { encodeWire, type RefusalFact, type Route, renderError, renderRefusals } from '@cluster/fleet-api'
import type { HttpBody, HttpHeaders, HttpResponse } from '@cluster/http'
import { runYielding } from '../yielding.ts'
import { toFleetRefusal } from './refusal-text.ts'
import { renderGoJsonYielding } from './render-json.ts'

/** A reply with an error status. */
export type ErrorReply = {
  readonly kind: 'error-reply'
  readonly status: number
  readonly message: string
  readonly refusals?: readonly FleetRefusal[]
  readonly headers: HttpHeaders
}

export const errorReply = (status: number, message: string, headers: HttpHeaders = []): ErrorReply => ({
  kind: 'error-reply',
  status,
  message,
  headers,
})

/** Status 409 unless another is given. The message has all sentences, for clients that print it as it is. */
export function refusalReply(
  facts: RefusalFact | readonly RefusalFact[],
  { status = 409, nameOf }: { readonly status?: number; readonly nameOf?: (id: string) => string } = {},
): ErrorReply {
  const refusals = [facts].flat().map((fact) => toFleetRefusal(fact, nameOf))
  return { ...errorReply(status, renderRefusals(refusals).join('\n')), refusals }
}

/** The reply of a classic cluster to a request that needs members. */
export const noMembersReply = (status = 409): ErrorReply => refusalReply({ kind: 'no-members' }, { status })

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

export const errorResponse = ({ status, message, refusals, headers }: ErrorReply): HttpResponse => ({
  status,
  headers: [jsonContentType, ...headers],
  body: renderError(status, message, refusals),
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

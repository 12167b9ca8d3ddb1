/** Sends the request of one route and turns the reply into a value or a `FleetApiError`. */

import { renderGoJson } from '@cluster/go-text'
import { tryOrUndefined } from '@cluster/prelude'
import {
  FleetApiError,
  type FleetApiErrorCode,
  type FleetErrorResponse,
  storeEndpointHint,
  wrongServerHint,
} from './errors.ts'
import type { Route } from './route.ts'
import { errorBody } from './schema.ts'
import type { FleetRequest, FleetResponse, FleetTransport } from './transport.ts'
import { type DecodedValue, decode, encode, type Schema } from './wire.ts'

export type RouteArguments = {
  /** Fills `{name}` in the path. */
  readonly name?: string | undefined
  /** The query or the body, before it is encoded. */
  readonly input?: unknown
  /** For a route with `hasRawBody`. */
  readonly bytes?: Uint8Array<ArrayBuffer> | undefined
  readonly headers?: FleetRequest['headers']
  readonly pageToken?: string | undefined
  readonly signal?: AbortSignal | undefined
}

/** A response with a success status, or with an error status that the route maps to a value (its `outcomes`). */
export type RouteReply = FleetResponse & {
  /** Parses JSON of this reply; throws `fleet-api/invalid-answer` if it does not match. */
  readonly decode: <Of extends Schema>(schema: Of, json: string) => DecodedValue<Of>
}

export type RouteCaller = {
  readonly send: (route: Route, call: RouteArguments) => Promise<RouteReply>
  /** Sends a route's request. Returns the decoded reply, all pages' items, `done` if empty, or an `outcomes` value. */
  readonly call: (route: Route, call: RouteArguments) => Promise<unknown>
}

/** A page token cannot count higher. The limit stops a server that sends the same page for ever. */
const pagesMax = 65_535

export function createRouteCaller(
  endpoint: string,
  transport: FleetTransport,
  onWarning: ((text: string) => void) | undefined,
): RouteCaller {
  const send: RouteCaller['send'] = async (route, call) => {
    const request = requestOf(route, call)
    const place = `${request.method} ${request.path} at ${endpoint}`
    const answer = await transport(request)
    const { status } = answer
    // fleetd answers an unknown path with 404 and an empty message, or with 405.
    const isUnknownPath = status === 405 || (status === 404 && messageOf(answer.body) === '')
    if (isFromStore(answer)) throw failure(place, endpoint, answer)
    if (route.isInFleet1 !== true && isUnknownPath) {
      const hint = `--driver=etcd lacks some routes; ${otherVersionHint}`
      throw new FleetApiError('fleet-api/unsupported', `${place}: this daemon does not have the route`, { hint })
    }
    const isSuccess = status === 200 || (status === 204 && route.reply === undefined)
    if (!isSuccess && (route.statuses?.[status] ?? route.outcomes?.[status]) === undefined) {
      throw failure(place, endpoint, answer)
    }
    return { ...answer, decode: (schema, json) => decodeJson(schema, json, place, endpoint) }
  }

  const readPages = async (route: Route, schema: Schema, call: RouteArguments): Promise<readonly unknown[]> => {
    const items: unknown[] = []
    let pageToken: string | undefined
    for (let count = 0; count < pagesMax; count++) {
      const reply = await send(route, { ...call, pageToken })
      for (const text of count === 0 ? reply.warnings : []) onWarning?.(text)
      // The cast is safe, because the reply schema of every paged route comes from `listPageSchema`.
      const page = reply.decode(schema, reply.body) as { items: readonly unknown[]; nextPageToken?: string }
      items.push(...page.items)
      pageToken = page.nextPageToken
      if (pageToken === undefined) return items
    }
    throw invalidAnswer(`GET ${route.path} at ${endpoint}`, endpoint, `more than ${pagesMax} pages`)
  }

  return {
    send,
    async call(route, call) {
      const schema = typeof route.reply === 'object' ? route.reply : undefined
      if (schema !== undefined && route.isPaged === true) return readPages(route, schema, call)
      const reply = await send(route, call)
      const outcome = route.outcomes?.[reply.status]
      if (outcome !== undefined) return outcome
      if (route.reply === undefined) return 'done'
      if (schema === undefined) return reply.body
      return reply.status === 200 ? reply.decode(schema, reply.body) : undefined
    },
  }
}

function requestOf(
  route: Route,
  { name = '', input, bytes, headers, pageToken, signal }: RouteArguments,
): FleetRequest {
  const query = new URLSearchParams()
  const parameters = route.query === undefined ? {} : encode(route.query, input ?? {})
  for (const [key, value] of Object.entries({ ...Object(parameters), nextPageToken: pageToken })) {
    if (value !== undefined) query.set(key, String(value))
  }
  const path = route.path.replace('{name}', () => encodeURIComponent(name))
  return {
    method: route.method === 'ANY' ? 'GET' : route.method,
    path: query.size === 0 ? path : `${path}?${query}`,
    headers: route.body === undefined ? headers : { 'Content-Type': 'application/json', ...headers },
    body: route.body === undefined ? bytes : renderGoJson(encode(route.body, input ?? {})),
    timeoutMs: route.timeoutMs,
    isIdempotent: route.isIdempotent ?? (route.method === 'GET' || route.method === 'ANY'),
    isStream: route.isStream ?? route.reply === 'text/event-stream',
    isWebSocket: route.isWebSocket,
    signal,
  }
}

function decodeJson<Of extends Schema>(schema: Of, json: string, place: string, endpoint: string): DecodedValue<Of> {
  let parsed: unknown
  try {
    parsed = JSON.parse(json)
  } catch (cause) {
    throw invalidAnswer(place, endpoint, `no JSON, but ${JSON.stringify(json.slice(0, 60))}`, cause)
  }
  const decoded = decode(schema, parsed)
  if (decoded.ok) return decoded.value
  throw invalidAnswer(place, endpoint, decoded.error)
}

function decodeErrorBody(body: string): Pick<FleetErrorResponse, 'message' | 'refusals'> {
  const decoded = decode(
    errorBody,
    tryOrUndefined(() => JSON.parse(body)),
  )
  return decoded.ok ? decoded.value.error : { message: '' }
}

/** The message in an error body; `''` if there is none. */
export const messageOf = (body: string): string => decodeErrorBody(body).message

const otherVersionHint = 'during an upgrade, use the fleetctl of the same version as that fleetd'

const invalidAnswer = (place: string, endpoint: string, found: string, cause?: unknown): FleetApiError =>
  new FleetApiError('fleet-api/invalid-answer', `${place} sent a response that is not from a fleet daemon: ${found}`, {
    hint: `check that ${endpoint} is a fleetd and not another server, such as the store; ${otherVersionHint}`,
    cause,
  })

/** etcd and kvd answer an unknown path with this text. Every fleetd answers with JSON. */
const isFromStore = ({ status, body }: Pick<FleetResponse, 'status' | 'body'>): boolean =>
  status === 404 && body.startsWith('404 page not found')

function failure(place: string, endpoint: string, { status, body, warnings, errorCode }: FleetResponse): FleetApiError {
  const { message, refusals } = decodeErrorBody(body)
  const answer = {
    status,
    body: body.slice(0, 4096),
    message,
    refusals,
    code: errorCode,
    reasons: warnings.flatMap((text) => text.split('\n')),
  }
  const error = (code: FleetApiErrorCode, hint: string | undefined): FleetApiError =>
    new FleetApiError(code, `${place}: HTTP ${status}${message === '' ? '' : `: ${message}`}`, { answer, hint })
  const wrongServer = isFromStore({ status, body }) ? storeEndpointHint(endpoint) : wrongServerHint(endpoint)
  if (status < 400) return error('fleet-api/invalid-answer', wrongServer)
  // A listener that refuses a Host or an Origin answers in plain text, with the remedy in the second line.
  if (status === 403 && message === '' && body.startsWith('403 '))
    return error('fleet-api/refused', body.split('\n')[1]?.slice(0, 500))
  // The proxy of `fleetctl console` cannot reach fleetd.
  if (status === 502 && message !== '')
    return new FleetApiError('fleet-api/unreachable', message, { answer, hint: warnings.join('\n') })
  if (status < 500) return error('fleet-api/refused', status === 404 && message === '' ? wrongServer : undefined)
  const hint =
    status === 503
      ? 'fleetd cannot reach its store, or has not joined the cluster yet: see its log (journalctl -u fleetd)'
      : 'the store did not answer in time, or holds something that cannot be read: see the log of fleetd (journalctl -u fleetd)'
  // The daemon's own diagnosis, from its `Warning` headers, goes before our general hint.
  return error(status === 503 ? 'fleet-api/unavailable' : 'fleet-api/server-failed', [...warnings, hint].join('\n'))
}

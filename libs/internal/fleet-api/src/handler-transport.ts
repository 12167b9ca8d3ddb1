/** A transport without a network: it calls the API's HTTP handler in the same process. */
import { createMessageSocketPair, type Handler, type HttpBody } from '@cluster/http'
import { FleetApiError } from './errors.ts'
import type { FleetTransport } from './transport.ts'
import { decodeWarningHeader, errorCodeHeader } from './warning.ts'

/** Creates a transport that calls the handler directly. Requests have full access, as if from the unix socket. */
export const createInProcessTransport =
  (handler: Handler): FleetTransport =>
  async ({
    method,
    path,
    headers: given = {},
    body = '',
    isStream = false,
    isWebSocket,
    signal = new AbortController().signal,
  }) => {
    throwIfAborted(signal)
    const url = new URL(path, 'http://local')
    const response = await handler({
      method,
      target: path,
      path: url.pathname,
      query: url.searchParams,
      headers: Object.entries({ ...given, ...(isWebSocket && { Upgrade: 'websocket' }) }),
      body: chunksOf(body),
      peer: { kind: 'unix' },
      signal,
    })
    const { status, headers = [] } = response
    // The handler answers an abort as it does a failure of the store.
    if (status >= 500) throwIfAborted(signal)
    const warnings = headers.flatMap(([name, value]) => (name === 'Warning' ? decodeWarningHeader(value) : []))
    if (isWebSocket && response.onWebSocket !== undefined) {
      const [socket, far] = createMessageSocketPair()
      response.onWebSocket(far)
      return { status, body: '', socket, warnings }
    }
    const stream = chunksOf(response.body ?? '')
    if (isStream && status === 200) return { status, body: '', stream, warnings }
    const decoder = new TextDecoder()
    let text = ''
    for await (const chunk of stream) text += decoder.decode(chunk, { stream: true })
    return { status, body: text, warnings, errorCode: headers.find(([name]) => name === errorCodeHeader)?.[1] }
  }

function throwIfAborted(signal: AbortSignal): void {
  if (signal.aborted) throw new FleetApiError('fleet-api/aborted', 'the request was aborted', { cause: signal.reason })
}

async function* chunksOf(body: HttpBody): AsyncGenerator<Uint8Array> {
  const chunks = typeof body === 'string' || body instanceof Uint8Array ? [body] : body
  for await (const chunk of chunks) yield typeof chunk === 'string' ? new TextEncoder().encode(chunk) : chunk
}

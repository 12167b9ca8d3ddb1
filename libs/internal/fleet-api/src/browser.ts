/**
 * The fleet v1 API for a web page: the same client over `fetch`, without Node's modules.
 */
import { createFleetClient, type FleetClient, type FleetClientOptions } from './client.ts'
import { FleetApiError } from './errors.ts'
import { decodeWarningHeader, errorCodeHeader } from './warning.ts'

/** The options of `createFetchFleetClient`. `fetch` replaces the global one, for example to add headers. */
export type FetchFleetClientOptions = FleetClientOptions & {
  /** The URL of fleetd: `http://10.0.0.1:49153`. Default: the page's origin. */
  readonly url?: string | undefined
  readonly fetch?: typeof globalThis.fetch | undefined
}

/** Creates a client. It sends nothing before the first call, and has no timeout: pass a signal to limit a wait. */
export function createFetchFleetClient({
  url = '',
  fetch = globalThis.fetch,
  ...options
}: FetchFleetClientOptions = {}): FleetClient {
  const base = url.replace(/\/+$/, '')
  const endpoint = base === '' ? 'the server of this page' : base
  const asApiError = (cause: unknown, signal: AbortSignal | null): FleetApiError => {
    if (signal?.aborted === true) {
      return new FleetApiError('fleet-api/aborted', `the request to ${endpoint} was given up`, { cause })
    }
    const hint = 'check that fleetd listens there; it answers no pages of other sites'
    return new FleetApiError('fleet-api/unreachable', `fleetd cannot be reached at ${endpoint}`, { hint, cause })
  }
  // Safari cannot iterate a ReadableStream with `for await`.
  async function* chunksOf(body: ReadableStream<Uint8Array>, signal: AbortSignal | null): AsyncGenerator<Uint8Array> {
    const reader = body.getReader()
    try {
      for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value
    } catch (cause) {
      throw asApiError(cause, signal)
    }
  }
  return createFleetClient(
    endpoint,
    async ({ method, path, headers = {}, body = null, isStream = false, signal = null }) => {
      try {
        const answer = await fetch(`${base}${path}`, { method, headers, body, signal })
        const warnings = decodeWarningHeader(answer.headers.get('Warning') ?? '')
        if (isStream && answer.status === 200 && answer.body !== null) {
          return { status: 200, body: '', stream: chunksOf(answer.body, signal), warnings }
        }
        return {
          status: answer.status,
          body: await answer.text(),
          warnings,
          errorCode: answer.headers.get(errorCodeHeader) ?? undefined,
        }
      } catch (cause) {
        throw asApiError(cause, signal)
      }
    },
    options,
  )
}

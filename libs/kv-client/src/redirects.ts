/**
 * Sends a request and follows redirects, keeping the method and body, but never from https to http. Credentials are
 * sent only to configured endpoints.
 */

import { type FetchRequest, type FetchResponse, getHeader, type HttpClient } from '@cluster/http'
import type { EtcdConnectOptions } from './connect-options.ts'
import { resolveEndpoint } from './endpoints.ts'

export type RedirectableRequest = Omit<FetchRequest, 'headers' | 'body'> & {
  readonly body?: { readonly type: keyof typeof contentTypes; readonly text: string } | undefined
}

export type RedirectOptions = {
  readonly client: HttpClient
  /** The value of the `Authorization` header. */
  readonly authorization: string | undefined
  readonly endpoints: readonly string[]
  /** Called with each URL before it is requested. */
  readonly onRequest?: (url: string) => void
  /** Creates the error for an invalid redirect. */
  readonly refuse: (found: string) => Error
}

const redirectsMax = 10
const contentTypes = { form: 'application/x-www-form-urlencoded', json: 'application/json' } as const

/** The `Authorization` header for HTTP basic authentication; `undefined` without a user name. */
export const basicAuthorization = ({ username, password = '' }: Pick<EtcdConnectOptions, 'username' | 'password'>) =>
  username === undefined ? undefined : `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`

/** Follows redirects and returns the final response. @throws HttpError, or the error from `refuse` */
export async function fetchWithRedirects(
  { client, authorization, endpoints, onRequest, refuse }: RedirectOptions,
  { url: first, body, ...request }: RedirectableRequest,
): Promise<FetchResponse> {
  const isEndpoint = (origin: string): boolean =>
    endpoints.some((endpoint) => {
      const { url, socketPath = request.socketPath } = resolveEndpoint(endpoint)
      return new URL(url).origin === origin && socketPath === request.socketPath
    })
  let url = first
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const headers: [string, string][] = []
    if (body !== undefined) headers.push(['Content-Type', contentTypes[body.type]])
    if (authorization !== undefined && isEndpoint(new URL(url).origin)) headers.push(['Authorization', authorization])
    onRequest?.(url)
    const response = await client.fetch({ ...request, url, headers, body: body?.text })
    if (response.status < 300 || response.status > 399) return response
    response.discard()
    const location = getHeader(response.headers, 'location')
    if (location === undefined || !URL.canParse(location, url)) throw refuse(`a redirect to ${location ?? 'nowhere'}`)
    const next = new URL(location, url)
    if (url.startsWith('https:') && next.protocol !== 'https:') throw refuse(`a redirect from https to ${next.origin}`)
    url = next.href
  }
  throw refuse(`more than ${redirectsMax} redirects`)
}

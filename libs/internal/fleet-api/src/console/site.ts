/** fleetd's side of the console: its files, served from memory, and the headers that a browser gets from the API. */
import { randomBytes } from 'node:crypto'
import {
  acceptsGzip,
  getHeader,
  type Handler,
  type HttpHeaders,
  type HttpRequest,
  type HttpResponse,
} from '@cluster/http'
import { renderError } from '../server-codec.ts'
import { browserHeaders, consolePath, isHashedPath } from './headers.ts'

/** A file of the built console. */
export type ConsoleFile = { readonly bytes: Uint8Array; readonly isGzipped: boolean }

export type ConsoleSite =
  /** `load` returns the files by their paths below `/console/`. It is called at first use, and again if it has failed. */
  | { readonly kind: 'files'; readonly load: () => Promise<ReadonlyMap<string, ConsoleFile>> }
  /** `reason` completes the sentence "this fleetd serves no console, because". */
  | { readonly kind: 'off'; readonly reason: string }

const mediaTypes = new Map([
  ['css', 'text/css; charset=utf-8'],
  ['html', 'text/html; charset=utf-8'],
  ['js', 'text/javascript; charset=utf-8'],
  ['svg', 'image/svg+xml'],
  ['txt', 'text/plain; charset=utf-8'],
  ['woff2', 'font/woff2'],
])

/** Serves the console beside the API. Its files need no credentials, because they hold nothing about the cluster. */
export function withConsole(api: Handler, site: ConsoleSite): Handler {
  let files: Promise<ReadonlyMap<string, ConsoleFile>> | undefined
  return async (request) => {
    const { method, path } = request
    if (!`${path}/`.startsWith(consolePath)) {
      const response = await api(request)
      return isFromBrowser(request) ? forBrowser(response) : response
    }
    if (site.kind === 'off') return errorResponse(404, `this fleetd serves no console, because ${site.reason}`)
    if (method !== 'GET' && method !== 'HEAD') return errorResponse(405, 'the console has only files')
    if (`${path}/` === consolePath) return { status: 301, headers: [['Location', consolePath]] }
    files ??= site.load().catch((error: unknown) => {
      files = undefined
      throw error
    })
    const name = path.slice(consolePath.length) || 'index.html'
    const file = (await files).get(name)
    if (file === undefined) return errorResponse(404, 'this version of the console has no such file: reload the page')
    return await fileResponse(request, name, file)
  }
}

/** An error in the form of the API, with the headers for a browser. */
export const errorResponse = (status: number, message: string, headers: HttpHeaders = []) => ({
  status,
  headers: [['Content-Type', 'application/json'] as const, ...browserHeaders(), ...headers],
  body: renderError(status, message),
})

const decompressed = new WeakMap<ConsoleFile, Uint8Array>()

/** Decompresses a file only once: anybody may ask for it, and each time would block the event loop for milliseconds. */
async function plainBytes(file: ConsoleFile): Promise<Uint8Array> {
  if (!file.isGzipped) return file.bytes
  const { gunzipSync } = await import('node:zlib')
  const bytes = decompressed.get(file) ?? gunzipSync(file.bytes)
  decompressed.set(file, bytes)
  return bytes
}

async function fileResponse({ path, headers }: HttpRequest, name: string, file: ConsoleFile): Promise<HttpResponse> {
  const type = ['Content-Type', mediaTypes.get(name.replace(/.*\./, '')) ?? 'application/octet-stream'] as const
  if (name === 'index.html') {
    const nonce = randomBytes(18).toString('base64url')
    const body = new TextDecoder().decode(await plainBytes(file)).replaceAll(/ nonce="[^"]*"/g, ` nonce="${nonce}"`)
    return { status: 200, headers: [type, ...browserHeaders({ nonce })], body }
  }
  const head: HttpHeaders = [type, ...browserHeaders({ isImmutable: isHashedPath(path) }), ['Vary', 'Accept-Encoding']]
  return file.isGzipped && acceptsGzip(headers)
    ? { status: 200, headers: [...head, ['Content-Encoding', 'gzip']], body: file.bytes }
    : { status: 200, headers: head, body: await plainBytes(file) }
}

/** Other clients send neither header, and get the headers of the original fleetd. */
const isFromBrowser = ({ headers }: HttpRequest): boolean =>
  (getHeader(headers, 'Sec-Fetch-Site') ?? getHeader(headers, 'Origin')) !== undefined

/** Drops the Basic challenge: a browser would ask for a password, and from then on send it with any site's requests. */
const forBrowser = ({ headers = [], ...response }: HttpResponse): HttpResponse => ({
  ...response,
  headers: [...headers.filter(([name]) => !/^(www-authenticate|cache-control)$/i.test(name)), ...browserHeaders()],
})

/** A read-only image registry for docker and podman. It serves the folder that `image.ts` writes. */
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'

/** Under this name, the registry wants the `USER:PASSWORD` that is in the folder's file `login`. */
export const privateHost = 'registry.example.com'

/**
 * A server that is not listening yet. Blob downloads stall while the folder has a file named `hold`, and all requests
 * fail while it has one named `down`.
 */
export const createRegistry = (store: string): Server =>
  createServer(async (request, response) => {
    const url = request.url ?? '/'
    const send = (status: number, headers: Readonly<Record<string, string | number>>, body: string | Buffer): void => {
      response.writeHead(status, headers).end(request.method === 'HEAD' ? undefined : body)
    }
    if (existsSync(`${store}/down`)) return send(503, {}, '')
    const { host, authorization } = request.headers
    if (host === privateHost && authorization !== `Basic ${readFileSync(`${store}/login`, 'base64')}`) {
      const headers = { 'WWW-Authenticate': 'Basic realm="lab"', 'Content-Type': 'application/json' }
      return send(401, headers, '{"errors":[{"code":"UNAUTHORIZED","message":"authentication required"}]}')
    }
    if (/^\/v2\/?$/.test(url)) return send(200, { 'Docker-Distribution-Api-Version': 'registry/2.0' }, '{}')
    const [, name = '', kind, what = ''] = /^\/v2\/(.+)\/(manifests|blobs)\/([\w:.-]+)$/.exec(url) ?? []
    const tag = `${store}/${encodeURIComponent(`${name}:${what}`)}`
    const digest = /^sha256:[0-9a-f]{64}$/.test(what) ? what : existsSync(tag) ? readFileSync(tag, 'utf8') : 'none'
    const file = `${store}/${digest}`
    if (kind === undefined || !existsSync(file)) {
      return send(
        404,
        { 'Content-Type': 'application/json' },
        '{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}',
      )
    }
    while (kind === 'blobs' && existsSync(`${store}/hold`)) await delay(100)
    const data = readFileSync(file)
    const type = kind === 'manifests' ? JSON.parse(data.toString()).mediaType : 'application/octet-stream'
    send(200, { 'Content-Type': type, 'Content-Length': data.length, 'Docker-Content-Digest': digest }, data)
  })

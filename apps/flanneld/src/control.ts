/** flanneld's HTTP handlers: health checks for the health port, and its state for the local control socket. */

import type { Flannel } from '@cluster/flannel'
import { type Handler, type HttpResponse, jsonResponse, textResponse } from '@cluster/http'
import { isClusterError } from '@cluster/prelude'
import { checkPeerInAnyNetwork } from './check-in-networks.ts'
import { version } from './version.ts'

export type ControlHandlerOptions = {
  /** The running services, one per network. */
  readonly services: readonly Flannel[]
  readonly metrics: () => Promise<{ readonly text: string; readonly contentType: string }>
}

/**
 * Serves `/healthz` (liveness: answers from the start, with flannel's exact text, for any method), `/readyz` (whether
 * the overlay can carry packets) and `/metrics`.
 */
export function createHealthHandler({ services, metrics }: ControlHandlerOptions): Handler {
  const isReady = (): boolean => services.every((service) => service.status().ready)
  return async ({ path }) => {
    switch (path) {
      case '/healthz':
        return plain(200, 'flanneld is running')
      case '/readyz':
        return isReady() ? plain(200, 'flanneld is ready') : plain(503, 'flanneld is not ready yet')
      case '/metrics': {
        const { text, contentType } = await metrics()
        return { status: 200, headers: [['Content-Type', contentType]], body: text }
      }
      default:
        return textResponse(404, '404 page not found')
    }
  }
}

/** Serves the health routes, `/v1/status`, `/v1/plan` and `/v1/check?peer=`. For a socket that only root can reach. */
export function createControlHandler(options: ControlHandlerOptions): Handler {
  const { services } = options
  const health = createHealthHandler(options)
  return async (request) => {
    switch (request.path) {
      case '/v1/status':
        return jsonResponse(200, { version, networks: services.map((service) => service.status()) })
      case '/v1/plan':
        return answer(async () => ({
          networks: await Promise.all(services.map((service) => service.plan(request.signal))),
        }))
      case '/v1/check':
        return answer(() =>
          checkPeerInAnyNetwork(services, (one) => one.check(request.query.get('peer') ?? '', request.signal)),
        )
      default:
        return health(request)
    }
  }
}

/** Like flannel's, these responses have no trailing newline. */
const plain = (status: number, body: string): HttpResponse => ({
  status,
  headers: [['Content-Type', 'text/plain; charset=utf-8']],
  body,
})

async function answer(ask: () => Promise<unknown>): Promise<HttpResponse> {
  try {
    return jsonResponse(200, await ask())
  } catch (error) {
    if (!isClusterError(error)) throw error
    return jsonResponse(409, { code: error.code, message: error.message, hint: error.hint })
  }
}

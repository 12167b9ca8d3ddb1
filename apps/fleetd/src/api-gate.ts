/**
 * Answers for a fleetd that cannot serve. systemd accepts connections on fleetd's socket whatever state fleetd is in, so a
 * client would otherwise wait until its timeout, and learn nothing.
 */
import { redactUrlCredentials } from '@cluster/daemon'
import { encodeWarningHeader, errorCodeHeader, renderError } from '@cluster/fleet-api'
import type { Handler, HttpRequest, HttpResponse } from '@cluster/http'
import { describeError, isClusterError } from '@cluster/prelude'

/** Stands before fleet's API on every listener. */
export type ApiGate = {
  /** Answers 503 while there is an obstacle. Otherwise a request waits for `open`, so that a restart fails no client. */
  readonly handler: Handler
  /** Passes requests to the API from now on. */
  readonly open: (api: Handler) => void
  /**
   * Sets why fleetd cannot serve; `undefined` ends that. Clients get the error's message, causes, hint and code. Of
   * several topics, they get the one that began last.
   */
  readonly setObstacle: (topic: string, reason: unknown) => void
}

export function createApiGate(): ApiGate {
  const obstacles = new Map<string, unknown>()
  const waiting = new Set<() => void>()
  let api: Handler | undefined
  const wake = (): void => {
    for (const resume of [...waiting]) resume()
  }
  const untilChange = (signal: AbortSignal): Promise<void> =>
    new Promise((resolve) => {
      const resume = (): void => {
        waiting.delete(resume)
        signal.removeEventListener('abort', resume)
        resolve()
      }
      waiting.add(resume)
      signal.addEventListener('abort', resume)
    })
  const handler: Handler = (request) => {
    if (obstacles.size > 0) return refusal([...obstacles.values()].at(-1), request)
    if (api !== undefined) return api(request)
    request.signal.throwIfAborted()
    return untilChange(request.signal).then(() => handler(request))
  }
  return {
    handler,
    open(opened) {
      api = opened
      wake()
    },
    setObstacle(topic, reason) {
      if (reason === undefined) obstacles.delete(topic)
      else obstacles.set(topic, reason)
      wake()
    },
  }
}

/** No client is authenticated here, so only those of a unix socket get the reason, which names files and addresses. */
function refusal(reason: unknown, { peer }: HttpRequest): HttpResponse {
  const text =
    peer.kind === 'unix'
      ? redactUrlCredentials(describeError(reason).join('\n'))
      : 'this fleetd cannot serve now\non its machine: fleetctl doctor'
  return {
    status: 503,
    headers: [
      ['Content-Type', 'application/json'],
      ['Warning', encodeWarningHeader(text)],
      ...(isClusterError(reason) ? [[errorCodeHeader, reason.code] as const] : []),
    ],
    body: renderError(503, 'fleetd cannot serve'),
  }
}

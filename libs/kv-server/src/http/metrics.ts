/**
 * `/metrics`, and counters for keys requests. Counting a request costs one addition; the meter is updated only when the
 * metrics are scraped.
 */
import type { Exchange } from '@cluster/http'
import type { Meter } from '@cluster/prelude'
import type { KeysMetricsHooks } from '../v2/keys.ts'

/** The rendered metrics and their content type. */
export type MetricsText = { readonly contentType: string; readonly text: string }

/** Counts keys requests. `flush` adds the counts since the last flush to the meter. */
export function createApiMetrics(meter: Meter): KeysMetricsHooks & { readonly flush: () => void } {
  const received = meter.counter('etcd_http_received_total', 'Keys requests that were understood and allowed', [
    'method',
  ])
  const failed = meter.counter(
    'etcd_http_proposals_failed_total',
    'Keys requests that the log did not take or finish',
    ['failure'],
  )
  const receivedSince = { GET: 0, HEAD: 0, PUT: 0, POST: 0, DELETE: 0 }
  return {
    received: (method) => {
      receivedSince[method] += 1
    },
    failed: (failure) => failed.add({ failure }),
    flush: () => {
      for (const method of methods) {
        if (receivedSince[method] > 0) received.add({ method }, receivedSince[method])
        receivedSince[method] = 0
      }
    },
  }
}

const methods = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'] as const

/** Answers with the metrics, for any method. */
export function respondMetrics(exchange: Exchange, render: () => Promise<MetricsText>): void {
  render().then(
    ({ contentType, text }) => exchange.respond(200, `Content-Type: ${contentType}\r\n`, Buffer.from(text)),
    () => exchange.respond(500, 'Content-Type: text/plain; charset=utf-8\r\n', 'the metrics cannot be shown\n'),
  )
}

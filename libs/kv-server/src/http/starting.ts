/** The metrics and probes of a member that has not caught up with a quorum yet. It is alive, and not ready. */
import type { ExchangeHandler } from '@cluster/http'
import type { Meter } from '@cluster/prelude'
import { hasLeaderGauge } from '../etcd-metrics.ts'
import { respondAsEtcd3 } from './health.ts'
import { type MetricsText, respondMetrics } from './metrics.ts'
import { respondPlainError } from './plain-answers.ts'

/** Expects only the paths that `onlyMetricsAndProbes` passes. */
export function createStartingHandler(meter: Meter, renderMetrics: () => Promise<MetricsText>): ExchangeHandler {
  meter.gauge(...hasLeaderGauge).set(0)
  return (exchange) => {
    const { pathname, searchParams } = new URL(exchange.target, 'http://localhost')
    if (pathname === '/metrics') respondMetrics(exchange, renderMetrics)
    else if (pathname.startsWith('/livez')) respondPlainError(exchange, 200, 'ok\n')
    else if (pathname.startsWith('/readyz'))
      respondPlainError(exchange, 503, '[-]linearizable_read failed: this member is starting\n\n')
    else respondAsEtcd3(exchange, searchParams.get('serializable') === 'true' ? undefined : 'starting')
  }
}

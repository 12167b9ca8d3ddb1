/** etcd's counters of gRPC calls. A call costs two additions; the meter is updated only when the metrics are scraped. */
import { type EtcdMethodName, etcdMethods } from '@cluster/etcd-api'
import { isClusterError } from '@cluster/prelude'
import type { V3Context } from './context.ts'
import { grpcCodeName } from './errors.ts'

const bidirectional: readonly EtcdMethodName[] = ['watch', 'leaseKeepAlive']

/** Recording a duration costs a few percent of a small call. etcd records none, unless its metrics are `extensive`. */
const callsPerTiming = { basic: 16, extensive: 1 }

export function createCallMetrics({ meter, monotonicMs, settings }: V3Context) {
  const labelNames = ['grpc_type', 'grpc_service', 'grpc_method']
  const started = meter.counter('grpc_server_started_total', 'Calls of the v3 API that have begun', labelNames)
  const handled = meter.counter('grpc_server_handled_total', 'Calls of the v3 API that have ended', [
    ...labelNames,
    'grpc_code',
  ])
  const seconds = meter.histogram('grpc_server_handling_seconds', 'How long unary calls took', labelNames)
  const received = meter.counter(
    'etcd_network_client_grpc_received_bytes_total',
    'Bytes of the messages of gRPC clients',
  )
  const sent = meter.counter('etcd_network_client_grpc_sent_bytes_total', 'Bytes of the messages to gRPC clients')
  const traffic = { receivedBytes: 0, sentBytes: 0 }
  const timingPeriod = callsPerTiming[settings.metrics ?? 'basic']
  const flushes: (() => void)[] = []
  return {
    traffic,
    of(name: EtcdMethodName) {
      const { path, isStreaming } = etcdMethods[name]
      const [, service = '', method = ''] = path.split('/')
      const type = bidirectional.includes(name) ? 'bidi_stream' : isStreaming ? 'server_stream' : 'unary'
      // In etcd's order, because scripts search for whole lines.
      const labels = { grpc_method: method, grpc_service: service, grpc_type: type }
      let [startedCount, succeededCount] = [0, 0]
      flushes.push(() => {
        if (startedCount > 0) started.add(labels, startedCount)
        if (succeededCount > 0) handled.add({ grpc_code: 'OK', ...labels }, succeededCount)
        startedCount = 0
        succeededCount = 0
      })
      return {
        /** If this call is timed, it returns the function that records its duration. */
        start: (): (() => void) | undefined => {
          if (startedCount++ % timingPeriod !== 0) return undefined
          const startMs = monotonicMs()
          return () => seconds.observe((monotonicMs() - startMs) / 1000, labels)
        },
        succeed: (): void => {
          succeededCount += 1
        },
        fail: (error: unknown): void =>
          handled.add({ grpc_code: grpcCodeName(isClusterError(error) ? error.code : ''), ...labels }),
      }
    },
    flush(): void {
      for (const flush of flushes) flush()
      received.add({}, traffic.receivedBytes)
      sent.add({}, traffic.sentBytes)
      traffic.receivedBytes = 0
      traffic.sentBytes = 0
    },
  }
}

/** The series that etcd's standard alerts and dashboard read. */
import { type Meter, silentMeter } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { createCallMetrics } from '../../src/v3/call-metrics.ts'
import type { V3Context } from '../../src/v3/context.ts'
import { defaultV3Settings } from '../../src/v3/settings.ts'
import { bytes, open, settle, watch } from './open-api.ts'

/** `sums` has each counter by its name and the values of its labels. */
function createRecordingMeter() {
  const sums: Record<string, number> = {}
  const durations: number[] = []
  const meter: Meter = {
    ...silentMeter,
    counter: (name) => ({
      add: (labels = {}, by = 1) => {
        const series = [name, ...Object.values(labels)].join(' ')
        sums[series] = (sums[series] ?? 0) + by
      },
    }),
    histogram: () => ({ observe: (seconds) => void durations.push(seconds) }),
  }
  return { meter, sums, durations }
}

const key = bytes('a')

it('counts each call once when it starts and once when it ends, however often the metrics are read', async () => {
  const { meter, sums } = createRecordingMeter()
  const { api, flushMetrics, closing } = open({ meter })
  for (const request of [{ key }, {}, { key }]) {
    await api.put(request).catch(() => undefined)
    flushMetrics()
  }
  await watch(api, { key })
  ;(await api.leaseKeepAlive()).end()
  await api.observe()
  await settle()
  closing.abort()
  await settle()
  flushMetrics()
  expect(sums).toEqual({
    'grpc_server_started_total Put etcdserverpb.KV unary': 3,
    'grpc_server_handled_total OK Put etcdserverpb.KV unary': 2,
    'grpc_server_handled_total InvalidArgument Put etcdserverpb.KV unary': 1,
    'grpc_server_started_total Watch etcdserverpb.Watch bidi_stream': 1,
    'grpc_server_handled_total Unavailable Watch etcdserverpb.Watch bidi_stream': 1,
    'grpc_server_started_total LeaseKeepAlive etcdserverpb.Lease bidi_stream': 1,
    'grpc_server_handled_total OK LeaseKeepAlive etcdserverpb.Lease bidi_stream': 1,
    'grpc_server_started_total Observe v3electionpb.Election server_stream': 1,
    'grpc_server_handled_total Unavailable Observe v3electionpb.Election server_stream': 1,
    etcd_network_client_grpc_received_bytes_total: 0,
    etcd_network_client_grpc_sent_bytes_total: 0,
  })
})

it.each([
  [undefined, 2],
  ['extensive', 32],
] as const)('with the metrics %s, %i of 32 calls are timed, in seconds, also if they fail', async (metrics, count) => {
  const { meter, durations } = createRecordingMeter()
  let nowMs = 0
  const { api } = open({ meter, settings: { ...defaultV3Settings, metrics }, monotonicMs: () => (nowMs += 250) })
  for (let index = 0; index < 32; index += 1) await api.put(index < 16 ? { key } : {}).catch(() => undefined)
  expect(durations).toEqual(Array(count).fill(0.25))
})

it('counts the bytes of each direction once', () => {
  const { meter, sums } = createRecordingMeter()
  const { traffic, flush } = createCallMetrics({ meter, settings: defaultV3Settings } as V3Context)
  Object.assign(traffic, { receivedBytes: 3, sentBytes: 5 })
  flush()
  flush()
  expect(sums).toEqual({
    etcd_network_client_grpc_received_bytes_total: 3,
    etcd_network_client_grpc_sent_bytes_total: 5,
  })
})

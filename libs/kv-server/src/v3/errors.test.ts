/** The statuses and texts of docs/rules/etcd-v3.md §7. A client decides by them whether it may repeat a write. */
import { statusOf } from '@cluster/grpc'
import type { MvccErrorCode } from '@cluster/kv-store'
import { expect, it } from 'vitest'
import type { MvccFailure } from '../replica/mvcc-replica.ts'
import { grpcCodeName, toGrpcError } from './errors.ts'

const refusals: Record<MvccErrorCode, string> = {
  'empty-key': '3 key is not provided',
  'key-not-found': '3 key not found',
  'value-provided': '3 value is provided',
  'lease-provided': '3 lease is provided',
  'too-many-operations': '3 too many operations in txn request',
  'duplicate-key': '3 duplicate key given in txn request',
  compacted: '11 mvcc: required revision has been compacted',
  'future-revision': '11 mvcc: required revision is a future revision',
  'lease-not-found': '5 requested lease not found',
  'lease-exists': '9 lease already exists',
  'lease-ttl-too-large': '11 too large lease TTL',
  'no-space': '8 mvcc: database space exceeded',
  corrupt: '15 corrupt cluster',
}

const failures: Record<MvccFailure['failure'], string> = {
  timeout: '14 request timed out',
  'timeout-leader-lost': '14 request timed out, possibly due to previous leader failure',
  'timeout-connection-lost': '14 request timed out, possibly due to connection lost',
  stopped: '14 server stopped',
  'no-space': '8 mvcc: database space exceeded',
  refounded: '14 unhealthy cluster',
  'too-many': '8 too many requests',
  'too-large': '3 request is too large',
  aborted: '1 request canceled',
  'not-encodable': '13 the request cannot be written to the log',
}

function describeOutcome(outcome: object): string {
  const { status, message } = statusOf(toGrpcError(outcome as MvccFailure))
  return `${status} ${message.replace('etcdserver: ', '')}`
}

it.each(Object.entries(refusals))('the refusal %s is answered with %s', (code, answer) =>
  expect(describeOutcome({ kind: 'refused', code })).toBe(answer),
)

it.each(Object.entries(failures))('the failure %s is answered with %s', (failure, answer) =>
  expect(describeOutcome({ kind: 'failed', failure })).toBe(answer),
)

it.each([
  ['grpc/cancelled', 'Canceled'],
  ['grpc/out-of-range', 'OutOfRange'],
  ['grpc/unavailable', 'Unavailable'],
  ['kv-server/other', 'Internal'],
])('Go calls %s %s', (code, name) => expect(grpcCodeName(code)).toBe(name))

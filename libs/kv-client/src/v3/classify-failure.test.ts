import { GrpcError } from '@cluster/grpc'
import { isStoreFullError } from '@cluster/kv/internal'
import { expect, it } from 'vitest'
import { classifyFailure, isRefusal } from './classify-failure.ts'

// Codes and words as etcd has them.
it.each([
  ['grpc/invalid-argument', 'etcdserver: request is too large', 'final', 'kv/refused', false],
  ['grpc/invalid-argument', 'etcdserver: user name is empty', 'log-in', 'kv/refused', true],
  ['grpc/invalid-argument', 'etcdserver: revision of auth store is old', 'log-in', 'kv/refused', true],
  ['grpc/unauthenticated', 'etcdserver: invalid auth token', 'log-in', 'kv/refused', true],
  ['grpc/permission-denied', 'etcdserver: permission denied', 'final', 'kv/refused', false],
  ['grpc/resource-exhausted', 'etcdserver: mvcc: database space exceeded', 'final', 'kv/refused', false],
  ['grpc/data-loss', 'etcdserver: corrupt cluster', 'final', 'kv/refused', false],
  ['grpc/not-found', 'etcdserver: requested lease not found', 'final', 'kv/refused', false],
  ['grpc/out-of-range', 'etcdserver: mvcc: required revision has been compacted', 'final', 'kv/compacted', false],
  ['grpc/out-of-range', 'etcdserver: mvcc: required revision is a future revision', 'final', 'kv/compacted', false],
  ['grpc/unavailable', 'etcdserver: no leader', 'no-leader', 'kv/timeout', false],
  ['grpc/unavailable', 'etcdserver: leader changed', 'no-leader', 'kv/timeout', true],
  ['grpc/unavailable', 'etcdserver: request timed out', 'no-leader', 'kv/timeout', true],
  ['grpc/unavailable', '', 'failed', 'kv/timeout', true],
  ['grpc/unavailable', 'etcdserver: not capable', 'no-leader', 'kv/timeout', false],
  ['grpc/failed-precondition', 'etcdserver: rpc not supported for learner', 'no-leader', 'kv/timeout', false],
  // Through etcd's own proxy.
  ['grpc/unknown', 'etcdserver: request is too large', 'final', 'kv/refused', false],
  ['grpc/unknown', 'grpc: received message larger than max (9 vs. 5)', 'final', 'kv/refused', false],
  ['grpc/unknown', 'etcdserver: too many requests', 'final', 'kv/refused', false],
  ['grpc/unknown', 'etcdserver: authentication failed, invalid user ID or password', 'final', 'kv/refused', false],
  ['grpc/unknown', 'etcdserver: requested lease not found', 'final', 'kv/refused', false],
  ['grpc/unknown', 'etcdserver: user name is empty', 'log-in', 'kv/refused', true],
  ['grpc/unknown', 'etcdserver: revision of auth store is old', 'log-in', 'kv/refused', true],
  ['grpc/unknown', 'etcdserver: request timed out', 'no-leader', 'kv/timeout', true],
  ['grpc/unknown', 'context canceled', 'no-leader', 'kv/timeout', true],
  ['grpc/unknown', 'etcdserver: mvcc: required revision has been compacted', 'final', 'kv/compacted', false],
  ['grpc/unknown', 'etcdserver: invalid auth token', 'log-in', 'kv/refused', true],
  ['grpc/unknown', 'etcdserver: leader changed', 'no-leader', 'kv/timeout', true],
  ['grpc/deadline-exceeded', '', 'failed', 'kv/timeout', true],
  ['grpc/cancelled', '', 'final', 'kv/aborted', false],
  ['grpc/unimplemented', 'unknown service etcdserverpb.KV', 'failed', 'kv/invalid-answer', true],
] as const)('%s "%s" is %s, %s, and a write may have happened: %s', (code, details, kind, kvCode, mayHaveExecuted) => {
  const classified = classifyFailure(new GrpcError(code, 'it failed', { details }), 'http://m1:2379')
  expect(classified).toMatchObject({ kind, mayHaveExecuted, error: { code: kvCode } })
  expect(isStoreFullError(classified.error)).toBe(code === 'grpc/resource-exhausted')
})

it.each([
  ['etcdserver: permission denied', true],
  ['etcdserver: permission denied: the key belongs to another machine', true],
  ['etcdserver: lease already exists', false],
])('"%s" is a refusal for lack of a right: %s', (details, expected) => {
  const { error } = classifyFailure(new GrpcError('grpc/unknown', 'it failed', { details }), 'http://m1:2379')
  expect(isRefusal(error, 'permissionDenied')).toBe(expected)
})

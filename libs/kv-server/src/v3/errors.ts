/** Maps the refusals of the store and the failures of the replica to etcd's errors. */
import { type EtcdErrorName, etcdError } from '@cluster/etcd-api'
import { GrpcError } from '@cluster/grpc'
import type { MvccErrorCode, MvccRefusal } from '@cluster/kv-store'
import type { MvccFailure } from '../replica/mvcc-replica.ts'

const refusals: Readonly<Record<MvccErrorCode, EtcdErrorName>> = {
  'empty-key': 'emptyKey',
  'key-not-found': 'keyNotFound',
  'value-provided': 'valueProvided',
  'lease-provided': 'leaseProvided',
  'too-many-operations': 'tooManyOps',
  'duplicate-key': 'duplicateKey',
  compacted: 'compacted',
  'future-revision': 'futureRevision',
  'lease-not-found': 'leaseNotFound',
  'lease-exists': 'leaseExists',
  'lease-ttl-too-large': 'leaseTtlTooLarge',
  'no-space': 'noSpace',
  corrupt: 'corrupt',
}

const failures: Readonly<Record<Exclude<MvccFailure['failure'], 'aborted' | 'not-encodable'>, EtcdErrorName>> = {
  timeout: 'timeout',
  'timeout-leader-lost': 'timeoutLeaderFailure',
  'timeout-connection-lost': 'timeoutConnectionLost',
  stopped: 'stopped',
  'no-space': 'noSpace',
  refounded: 'unhealthy',
  'too-many': 'tooManyRequests',
  'too-large': 'requestTooLarge',
}

/** The error that a client gets for a request without a result. */
export function toGrpcError(outcome: MvccRefusal | MvccFailure): GrpcError {
  if (outcome.kind === 'refused') return etcdError(refusals[outcome.code])
  const { failure } = outcome
  if (failure === 'aborted') return new GrpcError('grpc/cancelled', 'etcdserver: request canceled')
  if (failure === 'not-encodable') return new GrpcError('grpc/internal', 'the request cannot be written to the log')
  return etcdError(failures[failure])
}

/** Returns the name of an enum's value. @throws GrpcError `grpc/invalid-argument` for a number without a name */
export function requireKnown<Name extends string>(value: Name | number, what: string): Name {
  if (typeof value !== 'number') return value
  throw new GrpcError('grpc/invalid-argument', `etcdserver: invalid ${what} ${value}`)
}

/** Go's name for the status of an error code: `PermissionDenied` for `grpc/permission-denied`. */
export function grpcCodeName(code: string): string {
  if (code === 'grpc/cancelled') return 'Canceled'
  if (!code.startsWith('grpc/')) return 'Internal'
  return code.slice('grpc'.length).replace(/[/-](.)/g, (_, letter: string) => letter.toUpperCase())
}

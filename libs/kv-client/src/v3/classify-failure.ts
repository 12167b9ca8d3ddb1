/**
 * Classifies a failed v3 call: which `KvError` it is, and whether to try another member. Pure.
 * @see docs/rules/etcd-v3.md §7
 */

import { type EtcdErrorName, isEtcdError } from '@cluster/etcd-api'
import type { GrpcError, GrpcErrorCode } from '@cluster/grpc'
import { KvError, type KvErrorCode } from '@cluster/kv'
import { asStoreFull } from '@cluster/kv/internal'
import { isClusterError } from '@cluster/prelude'
import { noSpaceRemedy } from '../limits.ts'

export type ClassifiedFailure = {
  readonly error: KvError
  /**
   * `final`: every member would give this error. `failed`: try the next member. `no-leader`: wait for an election.
   * `log-in`: authenticate again.
   */
  readonly kind: 'final' | 'failed' | 'no-leader' | 'log-in'
  /** Whether a write may have been executed. */
  readonly mayHaveExecuted: boolean
}

const tooLargeRemedy = 'store less in one key, or raise --max-request-bytes of etcd'

/** etcd error messages that mean a final rejection whatever the status code, each with a hint for the operator. */
const refusals: readonly (readonly [words: string, hint?: string])[] = [
  ['database space exceeded', noSpaceRemedy],
  ['corrupt cluster', 'the members of etcd hold different data: see etcdctl alarm list'],
  ['request is too large', tooLargeRemedy],
  ['larger than max', tooLargeRemedy],
  ['too many requests', 'write fewer at once'],
  ['authentication failed', 'check user and password'],
  ['already exists'],
  ['permission denied', 'the user needs to read and write everything below the prefix: etcdctl role grant-permission'],
]

/** Error messages that guarantee that the request was not proposed. */
const notBegun = ['no leader', 'not capable', 'not supported for learner']

/** etcd's grpc-proxy keeps the message but loses the status code, so recover the code from the message. */
const codes: readonly (readonly [words: string, code: GrpcErrorCode])[] = [
  ['required revision', 'grpc/out-of-range'],
  ['invalid auth token', 'grpc/unauthenticated'],
  ['user name is empty', 'grpc/invalid-argument'],
  ['revision of auth store is old', 'grpc/invalid-argument'],
  ['lease not found', 'grpc/not-found'],
  ['leader', 'grpc/unavailable'],
  ['request timed out', 'grpc/unavailable'],
  ['context canceled', 'grpc/unavailable'],
]
const codeByMessage = (details: string): GrpcErrorCode =>
  codes.find(([words]) => details.includes(words))?.[1] ?? 'grpc/unknown'

/** Whether the store has refused a request with this error of etcd. */
export const isRefusal = (error: unknown, name: EtcdErrorName): boolean =>
  isClusterError(error, 'kv/refused') && isEtcdError(error, name)

/** Classifies the failure of a call to `endpoint`. */
export function classifyFailure(failure: GrpcError, endpoint: string): ClassifiedFailure {
  const { details, cause, hint } = failure
  const code = failure.code === 'grpc/unknown' ? codeByMessage(details) : failure.code
  const said = details === '' ? failure.message : details
  const classified = (kind: ClassifiedFailure['kind'], kvCode: KvErrorCode, message: string, remedy = hint) => {
    // `isEtcdError` reads `details`.
    const error = Object.assign(new KvError(kvCode, message, { hint: remedy, cause }), { details })
    return { error, kind, mayHaveExecuted: kind !== 'final' && failure.mayHaveArrived }
  }
  const refusal = refusals.find(([words]) => details.includes(words))
  if (refusal !== undefined) {
    const refused = classified('final', 'kv/refused', `${endpoint} refused: ${said}`, refusal[1])
    return isRefusal(refused.error, 'noSpace') ? { ...refused, error: asStoreFull(refused.error) } : refused
  }

  switch (code) {
    case 'grpc/cancelled':
      if (details === '') return classified('final', 'kv/aborted', 'the caller gave up the request')
      break
    case 'grpc/out-of-range':
      // The revision is compacted, or in the future because the store was restored or replaced.
      return classified('final', 'kv/compacted', `${endpoint}: ${said}`, 'read again')
    case 'grpc/unauthenticated':
      return classified('log-in', 'kv/refused', `${endpoint} refused: ${said}`, 'check user and password')
    case 'grpc/invalid-argument':
    case 'grpc/not-found':
      if (/user name is empty|revision of auth store is old/.test(details)) {
        const remedy = 'this etcd requires a login: give a user and a password, or a client certificate'
        return classified('log-in', 'kv/refused', `${endpoint} refused: ${said}`, remedy)
      }
      return classified('final', 'kv/refused', `${endpoint} refused: ${said}`)
    case 'grpc/deadline-exceeded':
      return classified('failed', 'kv/timeout', said, 'check that the server is not overloaded or stopped')
    case 'grpc/unavailable':
    case 'grpc/failed-precondition':
      if (details !== '') {
        const { error } = classified('no-leader', 'kv/timeout', `${endpoint} cannot serve: ${said}`, majorityHint)
        const isBegun = !notBegun.some((words) => details.includes(words))
        return { error, kind: 'no-leader', mayHaveExecuted: isBegun }
      }
      if (isClusterError(cause, 'http/invalid-answer')) break
      return failure.mayHaveArrived
        ? classified('failed', 'kv/timeout', `${endpoint} was asked and did not answer`)
        : classified('failed', 'kv/unavailable', `${endpoint} cannot be reached`)
    default:
  }
  const hintForOthers = 'check that the endpoint is the client address of an etcd 3.4 or newer'
  return classified('failed', 'kv/invalid-answer', `${endpoint} does not answer as etcd does: ${said}`, hintForOthers)
}

const majorityHint = 'check that a majority of the members is running'

/**
 * The errors of etcd's v3 API. Clients recognise them by their text, so each text is exact.
 * @see docs/rules/etcd-v3.md §7
 */
import { GrpcError, type GrpcErrorCode } from '@cluster/grpc'
import { isClusterError } from '@cluster/prelude'

/** The gRPC status and the text of each error of etcd 3.5. */
export const etcdErrors = {
  emptyKey: ['grpc/invalid-argument', 'etcdserver: key is not provided'],
  keyNotFound: ['grpc/invalid-argument', 'etcdserver: key not found'],
  valueProvided: ['grpc/invalid-argument', 'etcdserver: value is provided'],
  leaseProvided: ['grpc/invalid-argument', 'etcdserver: lease is provided'],
  tooManyOps: ['grpc/invalid-argument', 'etcdserver: too many operations in txn request'],
  duplicateKey: ['grpc/invalid-argument', 'etcdserver: duplicate key given in txn request'],
  invalidClientApiVersion: ['grpc/invalid-argument', 'etcdserver: invalid client api version'],
  invalidSortOption: ['grpc/invalid-argument', 'etcdserver: invalid sort option'],
  memberBadUrls: ['grpc/invalid-argument', 'etcdserver: given member URLs are invalid'],
  requestTooLarge: ['grpc/invalid-argument', 'etcdserver: request is too large'],
  userEmpty: ['grpc/invalid-argument', 'etcdserver: user name is empty'],
  roleEmpty: ['grpc/invalid-argument', 'etcdserver: role name is empty'],
  authFailed: ['grpc/invalid-argument', 'etcdserver: authentication failed, invalid user ID or password'],
  permissionNotGiven: ['grpc/invalid-argument', 'etcdserver: permission not given'],
  invalidAuthManagement: ['grpc/invalid-argument', 'etcdserver: invalid auth management'],
  authOldRevision: ['grpc/invalid-argument', 'etcdserver: revision of auth store is old'],
  wrongDowngradeVersionFormat: ['grpc/invalid-argument', 'etcdserver: wrong downgrade target version format'],
  invalidDowngradeTargetVersion: ['grpc/invalid-argument', 'etcdserver: invalid downgrade target version'],
  compacted: ['grpc/out-of-range', 'etcdserver: mvcc: required revision has been compacted'],
  futureRevision: ['grpc/out-of-range', 'etcdserver: mvcc: required revision is a future revision'],
  leaseTtlTooLarge: ['grpc/out-of-range', 'etcdserver: too large lease TTL'],
  noSpace: ['grpc/resource-exhausted', 'etcdserver: mvcc: database space exceeded'],
  tooManyRequests: ['grpc/resource-exhausted', 'etcdserver: too many requests'],
  leaseNotFound: ['grpc/not-found', 'etcdserver: requested lease not found'],
  memberNotFound: ['grpc/not-found', 'etcdserver: member not found'],
  leaseExists: ['grpc/failed-precondition', 'etcdserver: lease already exists'],
  memberExists: ['grpc/failed-precondition', 'etcdserver: member ID already exist'],
  peerUrlExists: ['grpc/failed-precondition', 'etcdserver: Peer URLs already exists'],
  memberNotEnoughStarted: [
    'grpc/failed-precondition',
    'etcdserver: re-configuration failed due to not enough started members',
  ],
  memberNotLearner: ['grpc/failed-precondition', 'etcdserver: can only promote a learner member'],
  learnerNotReady: [
    'grpc/failed-precondition',
    'etcdserver: can only promote a learner member which is in sync with leader',
  ],
  tooManyLearners: ['grpc/failed-precondition', 'etcdserver: too many learner members in cluster'],
  rootUserNotFound: ['grpc/failed-precondition', 'etcdserver: root user does not exist'],
  rootRoleNotFound: ['grpc/failed-precondition', 'etcdserver: root user does not have root role'],
  userExists: ['grpc/failed-precondition', 'etcdserver: user name already exists'],
  userNotFound: ['grpc/failed-precondition', 'etcdserver: user name not found'],
  roleExists: ['grpc/failed-precondition', 'etcdserver: role name already exists'],
  roleNotFound: ['grpc/failed-precondition', 'etcdserver: role name not found'],
  roleNotGranted: ['grpc/failed-precondition', 'etcdserver: role is not granted to the user'],
  permissionNotGranted: ['grpc/failed-precondition', 'etcdserver: permission is not granted to the role'],
  authNotEnabled: ['grpc/failed-precondition', 'etcdserver: authentication is not enabled'],
  notLeader: ['grpc/failed-precondition', 'etcdserver: not leader'],
  badLeaderTransferee: ['grpc/failed-precondition', 'etcdserver: bad leader transferee'],
  noInflightDowngrade: ['grpc/failed-precondition', 'etcdserver: no inflight downgrade job'],
  permissionDenied: ['grpc/permission-denied', 'etcdserver: permission denied'],
  invalidAuthToken: ['grpc/unauthenticated', 'etcdserver: invalid auth token'],
  notSupportedForLearner: ['grpc/unavailable', 'etcdserver: rpc not supported for learner'],
  noLeader: ['grpc/unavailable', 'etcdserver: no leader'],
  leaderChanged: ['grpc/unavailable', 'etcdserver: leader changed'],
  stopped: ['grpc/unavailable', 'etcdserver: server stopped'],
  timeout: ['grpc/unavailable', 'etcdserver: request timed out'],
  timeoutLeaderFailure: ['grpc/unavailable', 'etcdserver: request timed out, possibly due to previous leader failure'],
  timeoutConnectionLost: ['grpc/unavailable', 'etcdserver: request timed out, possibly due to connection lost'],
  timeoutAppliedIndex: [
    'grpc/unavailable',
    'etcdserver: request timed out, waiting for the applied index took too long',
  ],
  unhealthy: ['grpc/unavailable', 'etcdserver: unhealthy cluster'],
  corrupt: ['grpc/data-loss', 'etcdserver: corrupt cluster'],
  watchCanceled: ['grpc/cancelled', 'etcdserver: watch canceled'],
  sessionExpired: ['grpc/unknown', 'mutex: session is expired'],
  electionNoLeader: ['grpc/unknown', 'election: no leader'],
  electionNotLeader: ['grpc/unknown', 'election: not leader'],
  missingLeaderKey: ['grpc/unknown', '"leader" field must be provided'],
} as const satisfies Record<string, readonly [GrpcErrorCode, string]>

/** The name of an error in `etcdErrors`. */
export type EtcdErrorName = keyof typeof etcdErrors

/** Creates the error that a handler throws. */
export function etcdError(name: EtcdErrorName): GrpcError {
  const [code, details] = etcdErrors[name]
  return new GrpcError(code, details, { details })
}

/**
 * Whether a call failed with this error. Only the text counts, because statuses differ between etcd's releases. A server
 * may add a reason after a colon, as kvd does for the requests of agents.
 */
export const isEtcdError = (error: unknown, name: EtcdErrorName): boolean =>
  isClusterError(error) && 'details' in error && `${error.details}:`.startsWith(`${etcdErrors[name][1]}:`)

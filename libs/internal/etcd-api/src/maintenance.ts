/**
 * The messages and methods of the Maintenance service, and of gRPC's health service.
 * @see docs/rules/etcd-v3.md §2
 */
import { field, message, method, streamingMethod } from '@cluster/grpc'
import { empty, header, headerOnly } from './shared-messages.ts'

const alarmTypes = ['NONE', 'NOSPACE', 'CORRUPT'] as const

const alarmRequest = message('AlarmRequest', {
  action: field.enum(1, ['GET', 'ACTIVATE', 'DEACTIVATE']),
  memberId: field.named('memberID', field.unsignedId(2)),
  alarm: field.enum(3, alarmTypes),
})
const alarmMember = message('AlarmMember', {
  memberId: field.named('memberID', field.unsignedId(1)),
  alarm: field.enum(2, alarmTypes),
})
const alarmResponse = message('AlarmResponse', { header, alarms: field.repeated(field.message(2, () => alarmMember)) })
const statusResponse = message('StatusResponse', {
  header,
  version: field.text(2),
  dbSize: field.named('dbSize', field.int64(3)),
  leader: field.unsignedId(4),
  raftIndex: field.named('raftIndex', field.uint64(5)),
  raftTerm: field.named('raftTerm', field.uint64(6)),
  raftAppliedIndex: field.named('raftAppliedIndex', field.uint64(7)),
  errors: field.repeated(field.text(8)),
  dbSizeInUse: field.named('dbSizeInUse', field.int64(9)),
  isLearner: field.named('isLearner', field.bool(10)),
})
const hashResponse = message('HashResponse', { header, hash: field.uint32(2) })
const hashKvRequest = message('HashKVRequest', { revision: field.clampedInt64(1) })
const hashKvResponse = message('HashKVResponse', { header, hash: field.uint32(2), compactRevision: field.int64(3) })
const snapshotResponse = message('SnapshotResponse', { header, remainingBytes: field.uint64(2), blob: field.bytes(3) })
const moveLeaderRequest = message('MoveLeaderRequest', { targetId: field.named('targetID', field.unsignedId(1)) })
const downgradeRequest = message('DowngradeRequest', {
  action: field.enum(1, ['VALIDATE', 'ENABLE', 'CANCEL']),
  version: field.text(2),
})
const downgradeResponse = message('DowngradeResponse', { header, version: field.text(2) })
const healthCheckRequest = message('HealthCheckRequest', { service: field.text(1) })
const healthCheckResponse = message('HealthCheckResponse', {
  status: field.enum(1, ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN']),
})

export const maintenanceMethods = {
  alarm: method('/etcdserverpb.Maintenance/Alarm', alarmRequest, alarmResponse),
  status: method('/etcdserverpb.Maintenance/Status', empty, statusResponse),
  defragment: method('/etcdserverpb.Maintenance/Defragment', empty, headerOnly),
  hash: method('/etcdserverpb.Maintenance/Hash', empty, hashResponse),
  hashKv: method('/etcdserverpb.Maintenance/HashKV', hashKvRequest, hashKvResponse),
  snapshot: streamingMethod('/etcdserverpb.Maintenance/Snapshot', empty, snapshotResponse),
  moveLeader: method('/etcdserverpb.Maintenance/MoveLeader', moveLeaderRequest, headerOnly),
  downgrade: method('/etcdserverpb.Maintenance/Downgrade', downgradeRequest, downgradeResponse),
  healthCheck: method('/grpc.health.v1.Health/Check', healthCheckRequest, healthCheckResponse),
  healthWatch: streamingMethod('/grpc.health.v1.Health/Watch', healthCheckRequest, healthCheckResponse),
}

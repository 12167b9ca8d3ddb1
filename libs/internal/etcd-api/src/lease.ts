/**
 * The messages and methods of the Lease service.
 * @see docs/rules/etcd-v3.md §2
 */
import { field, message, method, streamingMethod } from '@cluster/grpc'
import { empty, header, headerOnly } from './shared-messages.ts'

const leaseGrantRequest = message('LeaseGrantRequest', {
  ttl: field.named('TTL', field.clampedInt64(1)),
  id: field.named('ID', field.id(2)),
})
const leaseGrantResponse = message('LeaseGrantResponse', {
  header,
  id: field.named('ID', field.id(2)),
  ttl: field.named('TTL', field.int64(3)),
  error: field.text(4),
})
const leaseRevokeRequest = message('LeaseRevokeRequest', { id: field.named('ID', field.id(1)) })
const leaseKeepAliveRequest = message('LeaseKeepAliveRequest', { id: field.named('ID', field.id(1)) })
const leaseKeepAliveResponse = message('LeaseKeepAliveResponse', {
  header,
  id: field.named('ID', field.id(2)),
  ttl: field.named('TTL', field.int64(3)),
})
const leaseTimeToLiveRequest = message('LeaseTimeToLiveRequest', {
  id: field.named('ID', field.id(1)),
  keys: field.bool(2),
})
const leaseTimeToLiveResponse = message('LeaseTimeToLiveResponse', {
  header,
  id: field.named('ID', field.id(2)),
  ttl: field.named('TTL', field.int64(3)),
  grantedTtl: field.named('grantedTTL', field.int64(4)),
  keys: field.repeated(field.bytes(5)),
})
const leaseStatus = message('LeaseStatus', { id: field.named('ID', field.id(1)) })
const leaseLeasesResponse = message('LeaseLeasesResponse', {
  header,
  leases: field.repeated(field.message(2, () => leaseStatus)),
})

export const leaseMethods = {
  leaseGrant: method('/etcdserverpb.Lease/LeaseGrant', leaseGrantRequest, leaseGrantResponse),
  leaseRevoke: method('/etcdserverpb.Lease/LeaseRevoke', leaseRevokeRequest, headerOnly),
  leaseKeepAlive: streamingMethod('/etcdserverpb.Lease/LeaseKeepAlive', leaseKeepAliveRequest, leaseKeepAliveResponse),
  leaseTimeToLive: method('/etcdserverpb.Lease/LeaseTimeToLive', leaseTimeToLiveRequest, leaseTimeToLiveResponse),
  leaseLeases: method('/etcdserverpb.Lease/LeaseLeases', empty, leaseLeasesResponse),
}

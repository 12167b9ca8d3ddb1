/**
 * The messages and methods of the Cluster service.
 * @see docs/rules/etcd-v3.md §2
 */
import { field, message, method } from '@cluster/grpc'
import { header } from './shared-messages.ts'

const memberAddRequest = message('MemberAddRequest', {
  peerUrls: field.named('peerURLs', field.repeated(field.text(1))),
  isLearner: field.named('isLearner', field.bool(2)),
})
const member = message('Member', {
  id: field.named('ID', field.unsignedId(1)),
  name: field.text(2),
  peerUrls: field.named('peerURLs', field.repeated(field.text(3))),
  clientUrls: field.named('clientURLs', field.repeated(field.text(4))),
  isLearner: field.named('isLearner', field.bool(5)),
})
const memberAddResponse = message('MemberAddResponse', {
  header,
  member: field.message(2, () => member),
  members: field.repeated(field.message(3, () => member)),
})
const memberRemoveRequest = message('MemberRemoveRequest', { id: field.named('ID', field.unsignedId(1)) })
const memberRemoveResponse = message('MemberRemoveResponse', {
  header,
  members: field.repeated(field.message(2, () => member)),
})
const memberUpdateRequest = message('MemberUpdateRequest', {
  id: field.named('ID', field.unsignedId(1)),
  peerUrls: field.named('peerURLs', field.repeated(field.text(2))),
})
const memberUpdateResponse = message('MemberUpdateResponse', {
  header,
  members: field.repeated(field.message(2, () => member)),
})
const memberListRequest = message('MemberListRequest', { linearizable: field.bool(1) })
const memberListResponse = message('MemberListResponse', {
  header,
  members: field.repeated(field.message(2, () => member)),
})
const memberPromoteRequest = message('MemberPromoteRequest', { id: field.named('ID', field.unsignedId(1)) })
const memberPromoteResponse = message('MemberPromoteResponse', {
  header,
  members: field.repeated(field.message(2, () => member)),
})

export const clusterMethods = {
  memberAdd: method('/etcdserverpb.Cluster/MemberAdd', memberAddRequest, memberAddResponse),
  memberRemove: method('/etcdserverpb.Cluster/MemberRemove', memberRemoveRequest, memberRemoveResponse),
  memberUpdate: method('/etcdserverpb.Cluster/MemberUpdate', memberUpdateRequest, memberUpdateResponse),
  memberList: method('/etcdserverpb.Cluster/MemberList', memberListRequest, memberListResponse),
  memberPromote: method('/etcdserverpb.Cluster/MemberPromote', memberPromoteRequest, memberPromoteResponse),
}

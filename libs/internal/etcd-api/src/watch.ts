/**
 * The messages and methods of the Watch service.
 * @see docs/rules/etcd-v3.md §2
 */
import { field, message, streamingMethod } from '@cluster/grpc'
import { empty, event, header } from './shared-messages.ts'

const watchCreateRequest = message('WatchCreateRequest', {
  key: field.bytes(1),
  rangeEnd: field.bytes(2),
  startRevision: field.clampedInt64(3),
  progressNotify: field.bool(4),
  filters: field.repeated(field.enum(5, ['NOPUT', 'NODELETE'])),
  prevKv: field.bool(6),
  watchId: field.id(7),
  fragment: field.bool(8),
})
const watchCancelRequest = message('WatchCancelRequest', { watchId: field.id(1) })
const watchRequest = message('WatchRequest', {
  createRequest: field.oneof(field.message(1, () => watchCreateRequest)),
  cancelRequest: field.oneof(field.message(2, () => watchCancelRequest)),
  progressRequest: field.oneof(field.message(3, () => empty)),
})
const watchResponse = message('WatchResponse', {
  header,
  watchId: field.id(2),
  created: field.bool(3),
  canceled: field.bool(4),
  compactRevision: field.int64(5),
  cancelReason: field.text(6),
  fragment: field.bool(7),
  events: field.repeated(field.embedded(11, event)),
})

export const watchMethods = {
  watch: streamingMethod('/etcdserverpb.Watch/Watch', watchRequest, watchResponse),
}

/** The messages that several services use. */
import { type DecodedMessage, field, type MessageInit, message } from '@cluster/grpc'

const headerFields = {
  clusterId: field.unsignedId(1),
  memberId: field.unsignedId(2),
  revision: field.int64(3),
  raftTerm: field.uint64(4),
}
/** The member that answered, and the store's revision at that time. */
export type ResponseHeader = DecodedMessage<typeof headerFields>
/** A `ResponseHeader` to encode. */
export type ResponseHeaderInit = MessageInit<typeof headerFields>
const responseHeader = message('ResponseHeader', headerFields)

/** Field 1 of every response. */
export const header = field.message(1, () => responseHeader)
export const headerOnly = message('Response', { header })
export const empty = message('Request', {})

const keyValueFields = {
  key: field.bytes(1),
  createRevision: field.int64(2),
  modRevision: field.int64(3),
  version: field.int64(4),
  value: field.bytes(5),
  lease: field.id(6),
}
/** One version of a key. */
export type KeyValue = DecodedMessage<typeof keyValueFields>
/** The codec of a `KeyValue`. A response also accepts its bytes in place of the object. */
export const keyValue = message('KeyValue', keyValueFields)

const eventFields = {
  type: field.enum(1, ['PUT', 'DELETE']),
  kv: field.embedded(2, keyValue),
  prevKv: field.embedded(3, keyValue),
}
/** One change of a key. */
export type WatchEvent = DecodedMessage<typeof eventFields>
/** The codec of a `WatchEvent`. A watch response also accepts its bytes in place of the object. */
export const event = message('Event', eventFields)

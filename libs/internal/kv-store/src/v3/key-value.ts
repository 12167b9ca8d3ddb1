/** etcd's `mvccpb.KeyValue`, which the store keeps in its protobuf encoding. */
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { getOrCreate, portableLatin1Codec } from '@cluster/prelude'
import { ByteReader, type ByteWriter } from '../varint.ts'

/** A protobuf `mvccpb.KeyValue`: a view of the store's memory that stays valid and never changes. Do not write to it. */
export type EncodedKeyValue = Uint8Array

/** One version of a key. That of a deletion has only `key` and `modRevision`. */
export type KeyValue = KeyValueFields & { readonly key: ByteString }

/** All of a KeyValue but its key, which is the slowest part to decode. */
export type KeyValueFields = {
  readonly createRevision: number
  readonly modRevision: number
  readonly version: number
  readonly value: Uint8Array
  readonly lease: bigint
}

/** Protobuf's tags: the field number times 8, plus 2 for bytes. */
const tag = { key: 0x0a, createRevision: 0x10, modRevision: 0x18, version: 0x20, value: 0x2a, lease: 0x30 } as const

export const noBytes: Uint8Array = new Uint8Array(0)

/** An encoded KeyValue exceeds its key and value by at most this much. */
export const keyValueOverheadBytesMax = 64

/** Writes the fields in the order of their numbers and omits defaults, as etcd does. */
export function writeKeyValue(writer: ByteWriter, key: ByteString, fields: KeyValueFields, codec: Latin1Codec): void {
  writer.byte(tag.key).byteString(key, codec)
  if (fields.createRevision !== 0) writer.byte(tag.createRevision).varint(fields.createRevision)
  writer.byte(tag.modRevision).varint(fields.modRevision)
  if (fields.version !== 0) writer.byte(tag.version).varint(fields.version)
  if (fields.value.length !== 0) writer.byte(tag.value).lengthPrefixed(fields.value)
  if (fields.lease !== 0n) writer.byte(tag.lease).int64(fields.lease)
}

/** Decodes a KeyValue that the store has returned. `value` is a view of it. */
export const decodeKeyValue = (encoded: EncodedKeyValue, codec: Latin1Codec = portableLatin1Codec): KeyValue => ({
  key: keyOf(encoded, codec),
  ...fieldsOf(encoded),
})

export const keyOf = (encoded: EncodedKeyValue, codec: Latin1Codec): ByteString =>
  new ByteReader(encoded, 1).byteString(codec)

export function fieldsOf(encoded: EncodedKeyValue): KeyValueFields {
  const reader = new ByteReader(encoded, 1)
  reader.skip(reader.varint())
  return {
    createRevision: takeTag(reader, tag.createRevision) ? reader.varint() : 0,
    modRevision: takeTag(reader, tag.modRevision) ? reader.varint() : 0,
    version: takeTag(reader, tag.version) ? reader.varint() : 0,
    value: takeTag(reader, tag.value) ? reader.lengthPrefixed() : noBytes,
    lease: takeTag(reader, tag.lease) ? reader.int64() : 0n,
  }
}

/** The same KeyValue without its value, for `keysOnly`. */
export function withoutValue(encoded: EncodedKeyValue): EncodedKeyValue {
  const reader = new ByteReader(encoded, 1)
  reader.skip(reader.varint())
  for (const number of [tag.createRevision, tag.modRevision, tag.version]) if (takeTag(reader, number)) reader.varint()
  const head = encoded.subarray(0, reader.at)
  if (takeTag(reader, tag.value)) reader.skip(reader.varint())
  if (reader.left === 0) return head
  const joined = new Uint8Array(head.length + reader.left)
  joined.set(head)
  joined.set(encoded.subarray(reader.at), head.length)
  return joined
}

/** Returns a `withoutValue` that copies a long KeyValue only once, however often a transaction reads it. */
export function memoizeWithoutValue(): typeof withoutValue {
  const copies = new Map<ArrayBufferLike, Map<number, EncodedKeyValue>>()
  return (encoded) => {
    if (encoded.length <= 128) return withoutValue(encoded)
    const byOffset = getOrCreate(copies, encoded.buffer, () => new Map<number, EncodedKeyValue>())
    return getOrCreate(byOffset, encoded.byteOffset, () => withoutValue(encoded))
  }
}

function takeTag(reader: ByteReader, expected: number): boolean {
  if (reader.left <= 0 || reader.bytes[reader.at] !== expected) return false
  reader.at++
  return true
}

/** Orders values as unsigned bytes. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length)
  for (let at = 0; at < length; at++) if (left[at] !== right[at]) return (left[at] ?? 0) - (right[at] ?? 0)
  return left.length - right.length
}

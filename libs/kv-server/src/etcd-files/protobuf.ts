/**
 * Reads protobuf messages without a schema. etcd's log needs that: the same field number has different types in the
 * entries of different etcd versions.
 */
import protobuf from 'protobufjs/minimal.js'

/** The last value of each varint or length-delimited field, by field number. */
export type ProtoMessage = ReadonlyMap<number, bigint | Uint8Array>

const wireType = { varint: 0, lengthDelimited: 2 } as const

/** Parses a protobuf message; `undefined` if it is invalid, which the accessors below treat as an empty message. */
export function readProtoMessage(bytes: Uint8Array): ProtoMessage | undefined {
  const fields = new Map<number, bigint | Uint8Array>()
  const reader = protobuf.Reader.create(bytes)
  try {
    while (reader.pos < reader.len) {
      const tag = reader.uint32()
      const [number, type] = [tag >>> 3, tag & 7]
      if (number === 0) return undefined
      if (type === wireType.varint) {
        const { low, high } = reader.uint64()
        fields.set(number, (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0))
      } else if (type === wireType.lengthDelimited) fields.set(number, reader.bytes())
      else reader.skipType(type)
    }
  } catch {
    return undefined
  }
  return fields
}

/** Reads a varint field as a number; 0 if the field is absent. Beyond 2^53 it is not exact. */
export const numberField = (message: ProtoMessage | undefined, field: number): number =>
  Number(bigintField(message, field))

/** Reads a varint field of up to 64 bits; 0 if the field is absent. */
export function bigintField(message: ProtoMessage | undefined, field: number): bigint {
  const value = message?.get(field)
  return typeof value === 'bigint' ? value : 0n
}

/** Reads a bytes field; empty if the field is absent. */
export function bytesField(message: ProtoMessage | undefined, field: number): Uint8Array {
  const value = message?.get(field)
  return value instanceof Uint8Array ? value : new Uint8Array(0)
}

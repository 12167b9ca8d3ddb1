/** What the rings carry while a snapshot goes from one member to another. */
import type { Configuration, MemberId } from '@cluster/raft'

export type SnapshotRequest = {
  /** The other one: who asks, or who is asked. */
  readonly member: MemberId
  /** Of the part: 0 begins anew. */
  readonly number: number
  /** The snapshot must contain this entry, because the leader's log begins behind it. */
  readonly atLeast: number
}

export type SnapshotPart = {
  /** The other one: to whom it goes, or from whom it comes. */
  readonly member: MemberId
  readonly number: number
  /** Of the last entry in the snapshot. */
  readonly index: number
  readonly term: number
  readonly isLast: boolean
  readonly data: Uint8Array
}

/** A snapshot of another member is durable here. */
export type StoredSnapshot = { readonly index: number; readonly term: number; readonly configuration: Configuration }

/** A snapshot of the leader replaces the state. */
export type Install = {
  /** Of the last entry in the snapshot. */
  readonly index: number
  readonly term: number
  /** Nobody can say any more what became of own proposals up to this number. Undefined: none waited. */
  readonly settled: number | undefined
}

const headLengthBytes = 4

/** A part as a record: length of the head, the head as JSON, the data. */
export function encodeSnapshotPart({ data, ...head }: SnapshotPart): Uint8Array {
  const text = new TextEncoder().encode(JSON.stringify(head))
  const bytes = new Uint8Array(headLengthBytes + text.length + data.length)
  new DataView(bytes.buffer).setUint32(0, text.length, true)
  bytes.set(text, headLengthBytes)
  bytes.set(data, headLengthBytes + text.length)
  return bytes
}

/** The part from a record; its data is a copy. */
export function decodeSnapshotPart(record: Uint8Array): SnapshotPart {
  const bytes = record.slice()
  const headEnd = headLengthBytes + new DataView(bytes.buffer).getUint32(0, true)
  const head = JSON.parse(new TextDecoder().decode(bytes.subarray(headLengthBytes, headEnd)))
  return { ...head, data: bytes.subarray(headEnd) }
}

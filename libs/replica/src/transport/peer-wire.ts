/** The wire format between members: a JSON header, then raw entries or proposals (docs/formats/peer.md). */
import type { Entry } from '@cluster/raft'
import { decodeEntryKind, entryKind } from '../entry.ts'
import type { PeerMessage } from './peers.ts'

const formatVersion = 2
/** The wire format versions that this member speaks, latest first. The previous one allows rolling upgrades. */
export const supportedWireVersions: readonly number[] = [formatVersion, formatVersion - 1]

const utf8 = new TextDecoder()

/** The size of an entry's header on the wire: term (8-byte float), kind (1 byte), data length (4 bytes). */
const entryHeadBytes = 13
const lengthBytes = 4

/** Encodes a message as a list of buffers that together form one frame. */
export function encodePeerMessage(message: PeerMessage): readonly Uint8Array[] {
  switch (message.type) {
    case 'append-entries': {
      // Avoid object rest syntax, which is slow in V8: this runs for each write and follower.
      const { type, from, to, term, previousIndex, previousTerm, commit, entries } = message
      const head = { type, from, to, term, previousIndex, previousTerm, commit }
      return [...headOf(head satisfies Omit<typeof message, 'entries'>), encodeEntries(entries)]
    }
    case 'proposals': {
      const { data, ...head } = message
      return [...headOf(head), ...data.flatMap((one) => [lengthOf(one.length), one])]
    }
    case 'snapshot-part':
    case 'forward-proposal': {
      const { data, ...head } = message
      return [...headOf(head), data]
    }
    case 'install-snapshot': {
      const { snapshot, ...head } = message
      const { data, ...position } = snapshot
      return [...headOf({ ...head, snapshot: position }), data]
    }
    default:
      return headOf(message)
  }
}

/** @throws if the frame is malformed */
export function decodePeerMessage(frame: Uint8Array): PeerMessage {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length)
  const headEnd = lengthBytes + view.getUint32(0, true)
  const head = JSON.parse(utf8.decode(frame.subarray(lengthBytes, headEnd)))
  switch (head.type) {
    // Frequent messages get their fields added in place, because an object spread makes V8 build a new hidden class
    // each time.
    case 'append-entries':
      head.entries = decodeEntries(frame, view, headEnd, head.previousIndex)
      return head
    case 'proposals':
      head.data = decodeProposals(frame, view, headEnd)
      return head
    case 'snapshot-part':
    case 'forward-proposal':
      return { ...head, data: frame.subarray(headEnd) }
    case 'install-snapshot':
      return { ...head, snapshot: { ...head.snapshot, data: frame.subarray(headEnd) } }
    default:
      return head
  }
}

function headOf(head: object): readonly Uint8Array[] {
  const text = Buffer.from(JSON.stringify(head))
  return [lengthOf(text.length), text]
}

function lengthOf(length: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(lengthBytes)
  bytes.writeUInt32LE(length)
  return bytes
}

function encodeEntries(entries: readonly Entry[]): Uint8Array {
  const bytes = Buffer.allocUnsafe(entries.reduce((sum, { data }) => sum + entryHeadBytes + data.length, 0))
  let at = 0
  for (const { term, kind, data } of entries) {
    at = bytes.writeDoubleLE(term, at)
    at = bytes.writeUInt8(entryKind[kind], at)
    at = bytes.writeUInt32LE(data.length, at)
    bytes.set(data, at)
    at += data.length
  }
  return bytes
}

function decodeEntries(frame: Uint8Array, view: DataView, from: number, previousIndex: number): readonly Entry[] {
  const entries: Entry[] = []
  for (let at = from; at < frame.length; ) {
    const kind = decodeEntryKind(view.getUint8(at + 8))
    if (kind === undefined) throw new Error(`an entry is of kind ${view.getUint8(at + 8)}: a newer version wrote it`)
    const start = at + entryHeadBytes
    const end = start + view.getUint32(at + 9, true)
    const index = previousIndex + 1 + entries.length
    entries.push({ index, term: view.getFloat64(at, true), kind, data: frame.subarray(start, end) })
    at = end
  }
  return entries
}

function decodeProposals(frame: Uint8Array, view: DataView, from: number): readonly Uint8Array[] {
  const data: Uint8Array[] = []
  for (let at = from; at < frame.length; ) {
    const start = at + lengthBytes
    at = start + view.getUint32(at, true)
    data.push(frame.subarray(start, at))
  }
  return data
}

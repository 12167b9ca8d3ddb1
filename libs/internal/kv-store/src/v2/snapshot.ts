/** Serializes a point-in-time copy of the store into snapshot chunks; see docs/formats/keyspace.md. */
import { type ByteString, portableLatin1Codec } from '@cluster/prelude'
import { varintBytesMax, writeVarint } from '../varint.ts'
import type { StoreEvent, StoreNode } from './event.ts'
import { type NodeSlot, nameLengthMask, slotFieldOffset } from './slot-table.ts'
import {
  eventActions,
  eventFlag,
  nodeFlag,
  recordTag,
  snapshotChunkHeaderBytes,
  writtenFormatVersion,
} from './snapshot-format.ts'
import { counterNames } from './stats.ts'
import type { Redaction } from './store-port.ts'
import type { StoreState } from './store-state.ts'
import { rootNodeSlot, type Tree } from './tree.ts'

/** The largest record header is an event's: four bytes, three floats and eight varints. */
const recordHeadBytesMax = 4 + 3 * 8 + 8 * varintBytesMax

/** Packs records into snapshot chunks; a record that does not fit continues in the next chunk. */
class PartWriter {
  readonly bytes: Uint8Array
  at = snapshotChunkHeaderBytes
  readonly #view: DataView
  #number = 0

  constructor(partBytesMax: number) {
    this.bytes = new Uint8Array(partBytesMax)
    this.#view = new DataView(this.bytes.buffer)
  }

  varint(value: number): void {
    this.at = writeVarint(this.bytes, value, this.at)
  }

  byte(value: number): void {
    this.bytes[this.at++] = value
  }

  float(value: number): void {
    this.#view.setFloat64(this.at, value, true)
    this.at += 8
  }

  get room(): number {
    return this.bytes.length - this.at
  }

  /** Returns the finished snapshot chunk, and starts the next one in the same buffer. */
  take(): Uint8Array {
    this.bytes[0] = writtenFormatVersion
    this.#view.setUint32(1, this.#number++, true)
    const part = this.bytes.subarray(0, this.at)
    this.at = snapshotChunkHeaderBytes
    return part
  }
}

/** Copies bytes `from` to `to` of a record's payload into `target`. */
type Payload = (from: number, to: number, target: Uint8Array, at: number) => void

/** Encodes a snapshot: the tree at MVCC version `epoch`, and the index, counters and history as of this call. */
export function encodeSnapshot(
  state: StoreState,
  epoch: number,
  redaction?: Redaction,
): Generator<Uint8Array, void, void> {
  // Capture these now, because the generator does not run until its first part is requested.
  const { tree } = state
  const header = [state.index, tree.nodeCount, ...counterNames.map((name) => state.counters[name])]
  const events = state.history
    .toArray()
    .map((event) => (event.path === redaction?.path ? redactEvent(event, redaction) : event))
  const slot = redaction === undefined ? 0 : tree.walk(redaction.path)
  const replaced =
    redaction && slot !== 0 && !tree.isDirectory(slot)
      ? { slot, value: redaction.redact(tree.valueOf(slot)) }
      : undefined
  return encodeParts(tree, epoch, header, events, new PartWriter(state.partBytesMax), replaced)
}

function redactEvent(event: StoreEvent, { redact }: Redaction): StoreEvent {
  const redactNode = <Node extends StoreNode | undefined>(node: Node): Node =>
    node?.value === undefined ? node : { ...node, value: redact(node.value) }
  return { ...event, node: redactNode(event.node), previous: redactNode(event.previous) }
}

/** Encodes the tree and index without counters and history, which differ between members. */
export const encodeContentForHash = (state: StoreState, epoch: number): Generator<Uint8Array, void, void> =>
  encodeParts(state.tree, epoch, [state.index], [], new PartWriter(contentPartBytes))

/** The chunk size for state hashing. All members use the same, because chunk boundaries affect the hashed bytes. */
const contentPartBytes = 2 ** 17

function* encodeParts(
  tree: Tree,
  epoch: number,
  header: readonly number[],
  events: readonly StoreEvent[],
  writer: PartWriter,
  replaced?: { readonly slot: NodeSlot; readonly value: ByteString },
): Generator<Uint8Array, void, void> {
  writer.byte(recordTag.header)
  for (const value of header) writer.varint(value)

  let depth = 0
  let slot = tree.firstChild(rootNodeSlot, epoch)
  while (slot !== 0) {
    if (writer.room < recordHeadBytesMax) yield writer.take()
    yield* writeNode(
      writer,
      tree,
      slot,
      tree.versionAt(slot, epoch),
      depth,
      slot === replaced?.slot ? replaced.value : undefined,
    )
    const child = tree.isDirectory(slot) ? tree.firstChild(slot, epoch) : 0
    if (child !== 0) {
      depth++
      slot = child
      continue
    }
    let next = tree.nextSibling(slot, epoch)
    while (next === 0 && depth > 0) {
      slot = tree.slots.get(slot, slotFieldOffset.parent)
      depth--
      next = tree.nextSibling(slot, epoch)
    }
    slot = next
  }

  for (const event of events) {
    if (writer.room < recordHeadBytesMax) yield writer.take()
    const { path, node, previous } = event
    writer.byte(recordTag.event)
    writer.byte(flagsOf(node) | (event.isRefresh ? eventFlag.isRefresh : 0))
    writer.byte(flagsOf(previous))
    writer.byte(eventActions.indexOf(event.action))
    writer.varint(event.index)
    writer.float(event.timeMs)
    writer.varint(path.length)
    writeEventNode(writer, node)
    writeEventNode(writer, previous)
    const text = path + (node?.value ?? '') + (previous?.value ?? '')
    yield* writePayload(writer, text.length, (from, to, target, at) =>
      portableLatin1Codec.latin1Write(target, text.slice(from, to), at),
    )
  }

  if (writer.room < recordHeadBytesMax) yield writer.take()
  writer.byte(recordTag.end)
  yield writer.take()
}

const flagsOf = (node: StoreNode | undefined): number =>
  node === undefined
    ? 0
    : eventFlag.hasNode |
      (node.value === undefined ? eventFlag.isDirectory : 0) |
      (node.deadlineMs === undefined ? 0 : eventFlag.hasDeadline)

function writeEventNode(writer: PartWriter, node: StoreNode | undefined): void {
  if (node === undefined) return
  if (node.deadlineMs !== undefined) writer.float(node.deadlineMs)
  writer.varint(node.createdIndex)
  writer.varint(node.modifiedIndex)
  writer.varint(node.value?.length ?? 0)
}

function* writeNode(
  writer: PartWriter,
  tree: Tree,
  slot: NodeSlot,
  version: NodeSlot,
  depth: number,
  replacement: ByteString | undefined,
): Generator<Uint8Array, void, void> {
  const { slots, slabs } = tree
  const isDirectory = tree.isDirectory(slot)
  const deadlineMs = tree.deadlineOf(version)
  const nameRef = slots.get(slot, slotFieldOffset.nameRef)
  const nameLength = slots.get(slot, slotFieldOffset.nameLengthAndFlags) & nameLengthMask
  const valueRef = isDirectory ? 0 : slots.get(version, slotFieldOffset.valueRef)
  const valueLength = isDirectory ? 0 : (replacement?.length ?? slots.get(version, slotFieldOffset.valueLength))
  writer.byte(recordTag.node)
  writer.byte((isDirectory ? nodeFlag.isDirectory : 0) | (deadlineMs === undefined ? 0 : nodeFlag.hasDeadline))
  if (deadlineMs !== undefined) writer.float(deadlineMs)
  writer.varint(depth)
  writer.varint(tree.createdOf(version))
  writer.varint(tree.modifiedOf(version))
  writer.varint(nameLength)
  writer.varint(valueLength)
  const length = nameLength + valueLength
  if (replacement === undefined && length + varintBytesMax <= writer.room) {
    writer.varint(length)
    slabs.copy(nameRef, nameLength, 0, nameLength, writer.bytes, writer.at)
    slabs.copy(valueRef, valueLength, 0, valueLength, writer.bytes, writer.at + nameLength)
    writer.at += length
    return
  }
  yield* writePayload(writer, length, (from, to, target, at) => {
    if (from < nameLength) slabs.copy(nameRef, nameLength, from, Math.min(to, nameLength), target, at)
    if (to > nameLength) {
      const start = Math.max(from, nameLength)
      if (replacement === undefined)
        slabs.copy(valueRef, valueLength, start - nameLength, to - nameLength, target, at + start - from)
      else
        portableLatin1Codec.latin1Write(
          target,
          replacement.slice(start - nameLength, to - nameLength),
          at + start - from,
        )
    }
  })
}

/** Writes as much of the payload as fits, length-prefixed, and the rest as `more` records in the following parts. */
function* writePayload(writer: PartWriter, length: number, payload: Payload): Generator<Uint8Array, void, void> {
  let done = 0
  for (;;) {
    const piece = Math.min(length - done, writer.room - varintBytesMax)
    writer.varint(piece)
    payload(done, done + piece, writer.bytes, writer.at)
    writer.at += piece
    done += piece
    if (done === length) return
    yield writer.take()
    writer.byte(recordTag.more)
  }
}

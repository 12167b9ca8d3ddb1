/** Rebuilds a store from a snapshot that arrives in chunks; see docs/formats/keyspace.md. */
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { assert, portableLatin1Codec } from '@cluster/prelude'
import { KvStoreError } from '../errors.ts'
import { ByteReader } from '../varint.ts'
import type { StoreNode } from './event.ts'
import type { NodeSlot } from './slot-table.ts'
import {
  eventActions,
  eventFlag,
  formatVersion,
  nodeFlag,
  recordTag,
  snapshotChunkHeaderBytes,
} from './snapshot-format.ts'
import { counterNames } from './stats.ts'
import { createStoreState, type StoreOptions, TreeStore } from './store.ts'
import type { Store } from './store-port.ts'
import type { StoreState } from './store-state.ts'
import { rootNodeSlot } from './tree.ts'

/** A restore in progress. */
export interface SnapshotRestorer {
  /**
   * Adds the next part of the snapshot.
   *
   * @throws KvStoreError `kv-store/unknown-version`, `kv-store/invalid-snapshot`
   */
  add(part: Uint8Array): void
  /**
   * Returns the restored store. Call it after the last part.
   *
   * @throws KvStoreError `kv-store/invalid-snapshot`
   */
  finish(): Store
}

/** Starts a restore. The parts of the snapshot must be added in order. */
export const createSnapshotRestorer = (options: StoreOptions = {}): SnapshotRestorer => new PartReader(options)

/** A snapshot record whose payload continues in the next chunk. */
type Unfinished = { readonly length: number; text: ByteString; readonly complete: (text: ByteString) => void }

class PartReader implements SnapshotRestorer {
  readonly #codec: Latin1Codec
  readonly #state: StoreState
  /** The stack of directories from the root to the last restored node. */
  readonly #directories: NodeSlot[] = [rootNodeSlot]
  #partCount = 0
  #nodeCount = 0
  #hasHeader = false
  #isComplete = false
  #lastEventIndex = 0
  #unfinished: Unfinished | undefined

  constructor(options: StoreOptions) {
    this.#codec = options.codec ?? portableLatin1Codec
    this.#state = createStoreState(options)
  }

  add(part: Uint8Array): void {
    const version = part[0]
    if (version !== undefined && version > formatVersion) {
      throw new KvStoreError(
        'kv-store/unknown-version',
        `the snapshot has format ${version}, known is ${formatVersion}`,
        {
          hint: 'it was written by a newer version of the program: start that one',
        },
      )
    }
    if (version !== formatVersion || part.length < snapshotChunkHeaderBytes)
      throw this.#invalid('this is not part of a snapshot')
    const number = new DataView(part.buffer, part.byteOffset, part.byteLength).getUint32(1, true)
    if (number !== this.#partCount) throw this.#invalid(`part ${number} stands where ${this.#partCount} belongs`)
    if (this.#isComplete) throw this.#invalid('there is a part after the last one')
    const reader = new ByteReader(part, snapshotChunkHeaderBytes)
    while (reader.left > 0) {
      this.#readRecord(reader)
      if (reader.isBroken) throw this.#invalid('a record ends too early')
    }
    this.#partCount++
  }

  finish(): Store {
    if (!this.#isComplete) throw this.#invalid('its end is missing')
    if (this.#nodeCount !== this.#state.tree.nodeCount) {
      throw this.#invalid(`it has ${this.#state.tree.nodeCount} nodes, its header says ${this.#nodeCount}`)
    }
    return new TreeStore(this.#state)
  }

  #readRecord(reader: ByteReader): void {
    const kind = reader.byte()
    if (this.#isComplete) throw this.#invalid('there is something after its end')
    if ((kind === recordTag.header) === this.#hasHeader) throw this.#invalid('its header is missing or comes twice')
    if ((kind === recordTag.more) !== (this.#unfinished !== undefined)) throw this.#invalid('a record is not continued')
    switch (kind) {
      case recordTag.header:
        this.#readHeader(reader)
        return
      case recordTag.node:
        this.#readNode(reader)
        return
      case recordTag.event:
        this.#readEvent(reader)
        return
      case recordTag.more:
        this.#readMore(reader)
        return
      case recordTag.end:
        this.#isComplete = true
        return
      default:
        throw this.#invalid(`record ${kind} is unknown`)
    }
  }

  #readHeader(reader: ByteReader): void {
    this.#hasHeader = true
    this.#state.index = reader.varint()
    this.#nodeCount = reader.varint()
    this.#state.tree.expect(this.#nodeCount)
    for (const name of counterNames) this.#state.counters[name] = reader.varint()
  }

  #readNode(reader: ByteReader): void {
    const flags = reader.byte()
    const deadlineMs = (flags & nodeFlag.hasDeadline) === 0 ? undefined : reader.float()
    const depth = reader.varint()
    const created = reader.varint()
    const modified = reader.varint()
    const nameLength = reader.varint()
    const valueLength = reader.varint()
    const isDirectory = (flags & nodeFlag.isDirectory) !== 0
    this.#readPayload(reader, nameLength + valueLength, (text) => {
      this.#addNode(text, nameLength, { isDirectory, depth, created, modified, deadlineMs })
    })
  }

  #addNode(
    text: ByteString,
    nameLength: number,
    node: {
      readonly isDirectory: boolean
      readonly depth: number
      readonly created: number
      readonly modified: number
      readonly deadlineMs: number | undefined
    },
  ): void {
    const { tree, index } = this.#state
    const parent = this.#directories[node.depth]
    const name = text.slice(0, nameLength)
    if (parent === undefined) throw this.#invalid('a node has no parent')
    if (name === '' || name.includes('/')) throw this.#invalid('a node has an invalid name')
    if (node.created > index || node.modified > index) throw this.#invalid('a node is newer than the store')
    let slot = tree.childOf(parent, name)
    // A new store already has the directories `/0` and `/1`.
    const isBuiltIn = slot !== 0 && node.created === 0 && tree.createdOf(slot) === 0 && node.isDirectory
    if (slot !== 0 && !isBuiltIn) throw this.#invalid('two nodes have one name')
    if (slot === 0) slot = tree.add(parent, name, 0, nameLength, node.isDirectory, node.created)
    this.#directories.length = node.depth + 1
    if (node.isDirectory) this.#directories.push(slot)
    else tree.write(slot, text.slice(nameLength), node.created, node.modified)
    if (node.deadlineMs !== undefined) tree.setDeadline(slot, node.deadlineMs)
  }

  #readEvent(reader: ByteReader): void {
    const flags = reader.byte()
    const previousFlags = reader.byte()
    const action = eventActions[reader.byte()]
    const index = this.#eventIndex(reader)
    const timeMs = reader.float()
    const pathLength = reader.varint()
    const node = readEventNode(reader, flags)
    const previous = readEventNode(reader, previousFlags)
    if (action === undefined || (node === undefined && previous === undefined))
      throw this.#invalid('an event is invalid')
    const previousAt = pathLength + (node?.length ?? 0)
    this.#readPayload(reader, previousAt + (previous?.length ?? 0), (text) => {
      this.#state.history.add({
        action,
        index,
        path: text.slice(0, pathLength),
        node: node?.withValue(text.slice(pathLength, previousAt)),
        previous: previous?.withValue(text.slice(previousAt)),
        timeMs,
        isRefresh: (flags & eventFlag.isRefresh) !== 0,
      })
    })
  }

  /** Reads an event's index and checks that the history has no gap. */
  #eventIndex(reader: ByteReader): number {
    const index = reader.varint()
    if (this.#lastEventIndex !== 0 && index !== this.#lastEventIndex + 1) throw this.#invalid('an event is missing')
    this.#lastEventIndex = index
    return index
  }

  #readMore(reader: ByteReader): void {
    const record = this.#unfinished
    assert(record !== undefined, 'only an unfinished record is continued')
    this.#unfinished = undefined
    this.#readPayload(reader, record.length, record.complete, record.text)
  }

  #readPayload(reader: ByteReader, length: number, complete: (text: ByteString) => void, before = ''): void {
    const pieceLength = reader.varint()
    const start = reader.skip(pieceLength)
    if (reader.isBroken || before.length + pieceLength > length)
      throw this.#invalid('a record has more bytes than it says')
    const text = before + this.#codec.latin1Slice(reader.bytes, start, start + pieceLength)
    if (text.length === length) complete(text)
    else this.#unfinished = { length, text, complete }
  }

  #invalid(what: string): KvStoreError {
    return new KvStoreError(
      'kv-store/invalid-snapshot',
      `part ${this.#partCount} of the snapshot cannot be read: ${what}`,
      {
        hint: 'the snapshot is damaged: use an older one, or the copy of another member',
      },
    )
  }
}

type EventNode = { readonly length: number; readonly withValue: (value: ByteString) => StoreNode }

/** Reads the metadata of a node in an event. Its value follows in the payload. */
function readEventNode(reader: ByteReader, flags: number): EventNode | undefined {
  if ((flags & eventFlag.hasNode) === 0) return undefined
  const isDirectory = (flags & eventFlag.isDirectory) !== 0
  const deadlineMs = (flags & eventFlag.hasDeadline) === 0 ? undefined : reader.float()
  const createdIndex = reader.varint()
  const modifiedIndex = reader.varint()
  const length = reader.varint()
  return {
    length,
    withValue: (value) => ({
      value: isDirectory ? undefined : value,
      isPlain: false,
      createdIndex,
      modifiedIndex,
      deadlineMs,
    }),
  }
}

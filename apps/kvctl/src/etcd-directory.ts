/**
 * Reads the v2 tree from the data directory of a real etcd (2.x to 3.5): the newest intact snapshot, and every log
 * entry after it. The directory is only read and may be in use.
 *
 * `member/snap/TERM-INDEX.snap` is a protobuf message with a checksum and the tree as JSON.
 * `member/wal/SEQUENCE-INDEX.wal` holds length-prefixed records (docs/rules/etcd-v2.md §5.6).
 */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createStore, createStoreFromNodes, type ImportedNode, type Store } from '@cluster/kv-store/v2'
import { byteStringOf } from '@cluster/prelude'
import { crc32c } from './crc32c.ts'
import { type EtcdEntry, toV2Commands } from './etcd-entry.ts'
import { parseEtcdNode, parseEtcdStoreJson } from './etcd-node.ts'
import { kvctlError } from './failure.ts'
import { describeFileError } from './file-errors.ts'
import { bytesField, numberField, readProtoMessage } from './protobuf.ts'

/** The tree, with the index and term of the last applied entry. */
type ImportedEtcdStore = { readonly store: Store; readonly index: number; readonly term: number }

/** Rebuilds the v2 tree from etcd's snapshot and WAL. @throws KvctlError for a foreign or damaged directory */
export function readEtcdDirectory(directory: string): ImportedEtcdStore {
  const snapshot = newestSnapshot(join(directory, 'member/snap'))
  const entries = readLog(join(directory, 'member/wal'), snapshot.index)
  const { store } = snapshot
  let { index, term } = snapshot
  for (const entry of entries) {
    const commands = toV2Commands(entry)
    if (entry.index !== index + 1 || commands === undefined) {
      throw damaged(directory, `entry ${index + 1} is missing or cannot be read`)
    }
    index = entry.index
    term = entry.term
    for (const command of commands) {
      // Our expiry command removes at most a thousand keys, whereas etcd expired all due keys at once, so repeat it.
      do store.apply(command, { index, timeMs: 0 })
      while (command.kind === 'sync' && (store.nextDeadlineMs ?? Number.POSITIVE_INFINITY) <= command.timeMs)
    }
  }
  return { store, index, term }
}

const damaged = (path: string, what: string) =>
  kvctlError(`${path} is damaged: ${what}`, 'copy the keys from the running server instead: kvctl import --from URL')

function filesIn(folder: string, ending: string): readonly string[] {
  try {
    return readdirSync(folder)
      .filter((name) => name.endsWith(ending))
      .sort()
      .map((name) => join(folder, name))
  } catch (error) {
    const hint = 'name the data directory of an etcd: the one that contains member/wal'
    throw kvctlError(describeFileError('open', folder, error), hint)
  }
}

/** Returns the newest intact snapshot, or an empty tree at index 0 if there is none. */
function newestSnapshot(folder: string): ImportedEtcdStore {
  for (const path of [...filesIn(folder, '.snap')].reverse()) {
    const file = readProtoMessage(readFileSync(path))
    const content = bytesField(file, 2)
    const state =
      file !== undefined && crc32c(0, content) === numberField(file, 1) ? readProtoMessage(content) : undefined
    const at = state && readProtoMessage(bytesField(state, 2))
    if (at === undefined) continue
    return { store: treeOf(path, bytesField(state, 1)), index: numberField(at, 2), term: numberField(at, 3) }
  }
  return { store: createStore(), index: 0, term: 0 }
}

function treeOf(path: string, json: Uint8Array): Store {
  const written = parseEtcdStoreJson(Buffer.from(json.buffer, json.byteOffset, json.length).toString())
  if (written === undefined) throw damaged(path, 'its content is not JSON')
  return createStoreFromNodes(written.CurrentIndex, nodesOf(path, written.Root))
}

/** Yields each directory before its children. Iterative, because etcd's clients controlled the depth of the tree. */
function* nodesOf(path: string, root: unknown): Generator<ImportedNode> {
  for (const open = [root]; open.length > 0; ) {
    const json = open.pop()
    const node = parseEtcdNode(json)
    if (node === undefined) throw damaged(path, 'its content is not a tree of etcd')
    const { CreatedIndex: createdIndex, ModifiedIndex: modifiedIndex, expiresMs: deadlineMs, Children } = node
    const value = Children ? undefined : byteStringOf(node.Value)
    if (json !== root) yield { path: byteStringOf(node.Path), value, createdIndex, modifiedIndex, deadlineMs }
    // Pushed in reverse, so that the children are popped in name order.
    for (const child of Object.values(Children ?? {}).reverse()) open.push(child)
  }
}

const recordType = { entry: 2, checksum: 4 } as const

/**
 * Returns the entries after an index, in order. For each index the last record wins, because a new leader overwrites
 * uncommitted entries.
 */
function readLog(folder: string, afterIndex: number): readonly EtcdEntry[] {
  const entries: EtcdEntry[] = []
  const files = filesIn(folder, '.wal')
  if (files.length === 0) throw damaged(folder, 'it has no log')
  let checksum = 0
  for (const path of files) {
    const bytes = readFileSync(path)
    for (let at = 0; at + 8 <= bytes.length; ) {
      const length = bytes.readUIntLE(at, 6)
      // A record length of 0 marks the end of the WAL data: the rest of the file is preallocated zeros.
      if (length === 0) break
      const end = at + 8 + length
      const record = end > bytes.length ? undefined : readProtoMessage(bytes.subarray(at + 8, end))
      const [type, data] = [numberField(record, 1), bytesField(record, 3)]
      const expected = type === recordType.checksum ? checksum : crc32c(checksum, data)
      const found = record === undefined ? -1 : numberField(record, 2)
      // The CRC runs across WAL files, so the oldest remaining file starts from the CRC of a file that was purged.
      const isFirst = type === recordType.checksum && checksum === 0
      if (found !== expected && !isFirst) {
        // A torn write was never acknowledged. It is harmless only at the end of the last file.
        if (path === files.at(-1) && bytes.subarray(end).every((byte) => byte === 0)) break
        throw damaged(path, `the record at byte ${at} fails its checksum`)
      }
      checksum = found
      if (type === recordType.entry) put(entries, data, afterIndex)
      // The top byte of a WAL record's length field holds the size of its padding. etcd 2.x does not pad.
      const top = bytes[at + 7] ?? 0
      at = end + (top >= 0x80 ? top & 7 : 0)
    }
  }
  return entries
}

function put(entries: EtcdEntry[], data: Uint8Array, afterIndex: number): void {
  const message = readProtoMessage(data)
  const index = numberField(message, 3)
  if (index <= afterIndex) return
  while ((entries.at(-1)?.index ?? 0) >= index) entries.pop()
  // Copy the bytes, so that the entry does not keep the 64 MB file buffer alive.
  entries.push({
    index,
    term: numberField(message, 2),
    type: numberField(message, 1),
    data: new Uint8Array(bytesField(message, 4)),
  })
}

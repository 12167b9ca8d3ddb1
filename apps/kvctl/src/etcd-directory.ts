/**
 * The v2 tree in the data directory of a real etcd, 2.x or 3.x up to 3.5: its newest whole snapshot and every entry of the log
 * after it. The directory is only read, and may be in use.
 *
 * Files: `member/snap/TERM-INDEX.snap` is a message of checksum and content, whose content is the tree as JSON;
 * `member/wal/SEQUENCE-INDEX.wal` holds records, each behind its length (docs/rules/etcd-v2.md §5.6).
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createStore, createStoreFromNodes, type ImportedNode, type Store } from '@cluster/kv-store/v2'
import { byteStringOf } from '@cluster/prelude'
import { crc32c } from './crc32c.ts'
import { commandsOf, type EtcdEntry } from './etcd-entry.ts'
import { failed } from './failure.ts'
import { fileFailure } from './file-failure.ts'
import { bytesIn, numberIn, readMessage } from './protobuf.ts'

/** The tree with the last entry that is in it. */
export type EtcdStore = { readonly store: Store; readonly index: number; readonly term: number }

/** @throws KvctlError for what is no data directory of etcd, and for one that is damaged */
export function readEtcdDirectory(directory: string): EtcdStore {
  const snapshot = newestSnapshot(join(directory, 'member/snap'))
  const entries = readLog(join(directory, 'member/wal'), snapshot.index)
  const { store } = snapshot
  let { index, term } = snapshot
  for (const entry of entries) {
    const commands = commandsOf(entry)
    if (entry.index !== index + 1 || commands === undefined) {
      throw damaged(directory, `entry ${index + 1} is missing or cannot be read`)
    }
    index = entry.index
    term = entry.term
    for (const command of commands) {
      // One of our own ends no more than a thousand keys; what is over was over for etcd at once.
      do store.apply(command, { index, timeMs: 0 })
      while (command.kind === 'sync' && (store.nextDeadlineMs ?? Number.POSITIVE_INFINITY) <= command.timeMs)
    }
  }
  return { store, index, term }
}

const damaged = (path: string, what: string) =>
  failed(`${path} is damaged: ${what}`, 'copy the keys from the running server instead: kvctl import --from URL')

function filesIn(folder: string, ending: string): readonly string[] {
  try {
    return readdirSync(folder)
      .filter((name) => name.endsWith(ending))
      .sort()
      .map((name) => join(folder, name))
  } catch (error) {
    throw failed(
      fileFailure('open', folder, error),
      'name the data directory of an etcd: the one that contains member/wal',
    )
  }
}

/** The newest that is whole; without any, an empty tree before the first entry. */
function newestSnapshot(folder: string): EtcdStore {
  for (const path of [...filesIn(folder, '.snap')].reverse()) {
    const file = readMessage(readFileSync(path))
    const content = file === undefined ? undefined : bytesIn(file, 2)
    if (file === undefined || content === undefined || crc32c(0, content) !== numberIn(file, 1)) continue
    const state = readMessage(content)
    const at = state === undefined ? undefined : readMessage(bytesIn(state, 2))
    if (state === undefined || at === undefined) continue
    return { store: treeOf(path, bytesIn(state, 1)), index: numberIn(at, 2), term: numberIn(at, 3) }
  }
  return { store: createStore(), index: 0, term: 0 }
}

type WrittenNode = {
  readonly Path: string
  readonly CreatedIndex: number
  readonly ModifiedIndex: number
  readonly ExpireTime: string
  readonly Value: string
  readonly Children: Readonly<Record<string, WrittenNode>> | null
}

function treeOf(path: string, json: Uint8Array): Store {
  let written: { readonly Root: WrittenNode; readonly CurrentIndex: number }
  try {
    written = JSON.parse(Buffer.from(json.buffer, json.byteOffset, json.length).toString())
  } catch {
    throw damaged(path, 'its content is not JSON')
  }
  return createStoreFromNodes(written.CurrentIndex, nodesOf(written.Root))
}

/** Directories before what is in them. No recursion: how deep a tree is was up to etcd's clients. */
function* nodesOf(root: WrittenNode): Generator<ImportedNode> {
  const open = Object.values(root.Children ?? {}).reverse()
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    yield {
      path: byteStringOf(node.Path),
      value: node.Children === null ? byteStringOf(node.Value) : undefined,
      createdIndex: node.CreatedIndex,
      modifiedIndex: node.ModifiedIndex,
      deadlineMs: node.ExpireTime.startsWith('0001-') ? undefined : Date.parse(node.ExpireTime),
    }
    // Last first, so that they are made in the order of their names.
    if (node.Children !== null) open.push(...Object.values(node.Children).reverse())
  }
}

const recordType = { entry: 2, checksum: 4 } as const

/** Entries after an index, in order, the last one of each: a new leader writes over what was never committed. */
function readLog(folder: string, afterIndex: number): readonly EtcdEntry[] {
  const entries: EtcdEntry[] = []
  const files = filesIn(folder, '.wal')
  if (files.length === 0) throw damaged(folder, 'it has no log')
  let checksum = 0
  for (const path of files) {
    const bytes = readFileSync(path)
    for (let at = 0; at + 8 <= bytes.length; ) {
      const length = bytes.readUIntLE(at, 6)
      // Zeros were put there ahead of use.
      if (length === 0) break
      const end = at + 8 + length
      const record = end > bytes.length ? undefined : readMessage(bytes.subarray(at + 8, end))
      const data = record === undefined ? new Uint8Array(0) : bytesIn(record, 3)
      const type = record === undefined ? 0 : numberIn(record, 1)
      const expected = type === recordType.checksum ? checksum : crc32c(checksum, data)
      const found = record === undefined ? -1 : numberIn(record, 2)
      // The first file that is left goes on from the sum of one that is gone.
      const isFirst = type === recordType.checksum && checksum === 0
      if (found !== expected && !isFirst) {
        // A write that was cut off was never acknowledged. Only nothing may follow it.
        if (path === files.at(-1) && bytes.subarray(end).every((byte) => byte === 0)) break
        throw damaged(path, `the record at byte ${at} fails its checksum`)
      }
      checksum = found
      if (type === recordType.entry) put(entries, data, afterIndex)
      // The top byte says by how much the record is padded; 2.x pads nothing.
      const top = bytes[at + 7] ?? 0
      at = end + (top >= 0x80 ? top & 7 : 0)
    }
  }
  return entries
}

function put(entries: EtcdEntry[], data: Uint8Array, afterIndex: number): void {
  const message = readMessage(data)
  if (message === undefined) return
  const index = numberIn(message, 3)
  if (index <= afterIndex) return
  while ((entries.at(-1)?.index ?? 0) >= index) entries.pop()
  // A copy: the file it is part of has 64 MB.
  entries.push({ index, term: numberIn(message, 2), type: numberIn(message, 1), data: bytesIn(message, 4).slice() })
}

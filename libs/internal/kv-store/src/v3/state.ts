/**
 * The replicated state: the keys, the history of their changes in order, leases and alarms. Compaction only sets
 * `compactRevision`. `reclaim` frees the memory later, and no result depends on how far it has come.
 */
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import type { Alarm, KeyRange, LeaseId } from './command.ts'
import { KeyIndex, type KeyVisitor } from './key-index.ts'
import { endOf } from './key-range.ts'
import { fieldsOf, type KeyValueFields, keyOf, noBytes } from './key-value.ts'
import { PagedWords } from './paged-words.ts'
import { type Version, VersionTable } from './version-table.ts'

export type StateOptions = {
  readonly codec: Latin1Codec
  readonly nodeKeysMax: number
  readonly sliceChangesMax: number
  readonly partBytes: number
}

type HeldLease = {
  readonly id: LeaseId
  readonly ttlSeconds: number
  readonly keys: Set<ByteString>
  deadlineMs: number
}

export class State {
  readonly options: StateOptions
  readonly table: VersionTable
  readonly index: KeyIndex
  readonly leases = new Map<LeaseId, HeldLease>()
  /** The snapshots and hashes that are being read. Each needs the history from its `compactRevision` on. */
  readonly readers = new Set<{ readonly compactRevision: number }>()
  alarms: readonly Alarm[] = []
  revision = 1
  compactRevision = -1
  /** Called for each change, after it was made. */
  onChange: (key: ByteString, version: Version) => void = () => undefined
  /** The position after the last change. Positions never shift. */
  historyEnd = 0
  readonly #history = new PagedWords()
  #historyStart = 0
  /** The changes before this position have no older versions any more. */
  #trimmedEnd = 0

  constructor(options: StateOptions) {
    this.options = options
    this.table = new VersionTable(options.codec)
    this.index = new KeyIndex(this.table, options.nodeKeysMax)
  }

  addLease(id: LeaseId, ttlSeconds: number, deadlineMs: number): void {
    this.leases.set(id, { id, ttlSeconds, keys: new Set(), deadlineMs })
  }

  /** The current version of a key; 0 if it does not exist. */
  get(key: ByteString): Version {
    return this.table.visibleAt(this.index.get(key), this.revision)
  }

  fieldsOf(version: Version): KeyValueFields {
    return version === 0 ? noFields : fieldsOf(this.table.encodedOf(version))
  }

  walk(range: KeyRange, revision: number, visit: KeyVisitor): void {
    if (range.rangeEnd) this.index.walk(range.key, endOf(range), revision, visit)
    else {
      const version = this.table.visibleAt(this.index.get(range.key), revision)
      if (version !== 0) visit(range.key, version)
    }
  }

  count(range: KeyRange, revision: number): number {
    return this.index.count(range.key, endOf(range), revision)
  }

  /** Makes a change at `fields.modRevision`, which becomes the store's revision. */
  write(key: ByteString, fields: KeyValueFields): void {
    const version = this.addVersion(key, fields)
    this.#history.set(this.historyEnd++, version)
    this.revision = fields.modRevision
    this.onChange(key, version)
  }

  delete(key: ByteString, modRevision: number): void {
    this.write(key, { createRevision: 0, modRevision, version: 0, value: noBytes, lease: 0n })
  }

  /** Adds a version that is not part of the history, and moves the key to its lease. */
  addVersion(key: ByteString, fields: KeyValueFields): Version {
    const previous = this.index.get(key)
    const version = this.table.add(key, fields, previous)
    this.index.set(key, version)
    const { leases } = this
    if (leases.size > 0) {
      leases.get(this.fieldsOf(previous).lease)?.keys.delete(key)
      leases.get(fields.lease)?.keys.add(key)
    }
    return version
  }

  changeAt(position: number): Version {
    return this.#history.get(position)
  }

  /** The position of the first change at or after a revision that is not compacted. */
  positionOf(revision: number): number {
    let low = this.#historyStart
    let high = this.historyEnd
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if (this.table.revisionOf(this.changeAt(middle)) < revision) low = middle + 1
      else high = middle
    }
    return low
  }

  reclaim(): 'done' | 'more' | 'blocked' {
    const { table, index, options } = this
    let revision = this.compactRevision
    for (const reader of this.readers) revision = Math.min(revision, reader.compactRevision)
    const [dropEnd, trimEnd] = [this.positionOf(revision), this.positionOf(revision + 1)]
    let steps = options.sliceChangesMax
    for (; this.#historyStart < dropEnd && steps > 0; steps--) {
      const version = this.changeAt(this.#historyStart++)
      table.freePrevious(version)
      if (!table.isDeletion(version)) continue
      // If the key was created again, its next version frees this one.
      const key = keyOf(table.encodedOf(version), options.codec)
      if (index.get(key) !== version) continue
      index.remove(key)
      table.free(version)
    }
    this.#history.freeBefore(this.#historyStart)
    // The changes at the compacted revision stay in the history, deletions too, because a watch may start there.
    for (this.#trimmedEnd = Math.max(this.#trimmedEnd, dropEnd); this.#trimmedEnd < trimEnd && steps > 0; steps--) {
      const version = this.changeAt(this.#trimmedEnd++)
      if (table.revisionOf(table.previousOf(version)) < revision) table.freePrevious(version)
    }
    if (steps === 0 || table.evacuate()) return 'more'
    return revision < this.compactRevision ? 'blocked' : 'done'
  }
}

/** What a comparison sees of a key that does not exist. */
const noFields: KeyValueFields = { createRevision: 0, modRevision: 0, version: 0, value: noBytes, lease: 0n }

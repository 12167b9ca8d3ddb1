/**
 * Checks the guarantees of the v3 API in one history. It learns each revision from the first member that has it, and
 * builds its own state from those events. Every answer, every watcher and every other member must agree with that state.
 */
import { type KeyValue, keyValue, type RequestOp, type ResponseOp } from '@cluster/etcd-api'
import type { Replica } from '@cluster/kv-server/internal'
import { type MvccStore, prefixRange, type WatchEvent } from '@cluster/kv-store'
import { violated } from '@cluster/testing/internal/sim'
import { type GrantedLease, markerKeyOf } from './granted-lease.ts'
import { answerOf, deletionOf, execute, type Keys, latin1, successorOf, textOf, writeOf } from './model.ts'

/** A deletion has version 0. */
export type Change = { readonly kv: KeyValue; readonly prevKv: KeyValue | undefined }
type Revision = { readonly changes: readonly Change[]; readonly keys: Keys }

const noChange: Revision = { changes: [], keys: new Map() }

/** Copies the bytes, because the store reuses the memory of compacted versions. */
const decode = (encoded: Uint8Array): KeyValue => keyValue.decode(Buffer.from(encoded))

export class MvccChecker {
  /** The revision of the latest completed operation. No later operation may see a lower one. */
  endedAt = 1
  /** In the order of their confirmations. */
  readonly leases = new Map<bigint, GrantedLease>()
  /** By revision. */
  readonly #revisions: Revision[] = [noChange, noChange]
  readonly #written = new Set<string>()
  readonly #refused = new Set<string>()
  readonly #states = new Map<number, { readonly name: string; readonly bytes: Buffer }>()
  /** By the compacted revision and the hashed one. */
  readonly #hashes = new Map<string, number>()
  readonly #nowMs: () => number
  #parent: MvccChecker | undefined

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** The last revision that is known. Clients compact no further, so that every change can be read once. */
  get revision(): number {
    return this.#revisions.length - 1
  }

  /** A checker for a history that must contain this one up to a revision. */
  fork(revision: number): MvccChecker {
    const fork = new MvccChecker(this.#nowMs)
    fork.#parent = this
    fork.#inherit(revision)
    fork.endedAt = revision
    return fork
  }

  /** This fork has nothing else of its parent, and then skips `bump` revisions. */
  restoredWithBump(bump: number): void {
    this.#parent = undefined
    this.#revisions.push(...Array<Revision>(bump).fill({ changes: [], keys: this.keysAt(this.revision) }))
    this.endedAt = this.revision
  }

  #inherit(revision: number): void {
    if (this.#parent === undefined || revision <= this.revision) return
    this.#parent.#inherit(revision)
    this.#revisions.push(...this.#parent.#revisions.slice(this.#revisions.length, revision + 1))
  }

  /** Reads the revisions that are new at a member. */
  observe(store: MvccStore): void {
    this.#inherit(store.compactRevision)
    if (store.revision <= this.revision) return
    const watcher = store.watch({ ...prefixRange(''), startRevision: this.revision + 1 }, () => undefined)
    while (!watcher.isSynced) {
      const batch = watcher.take()
      if (batch.kind === 'compacted') violated('the history is kept', `revision ${this.revision + 1} is compacted`)
      while (this.revision < batch.revision)
        this.#add(batch.events.filter(({ revision }) => revision === this.revision + 1))
    }
    watcher.close()
  }

  #add(events: readonly WatchEvent[]): void {
    const revision = this.revision + 1
    if (events.length === 0) violated('every revision has an event', `revision ${revision} has none`)
    const keys = new Map(this.keysAt(this.revision))
    const changes = events.map((event) => {
      const kv = decode(event.kv)
      const prevKv = keys.get(latin1(kv.key))
      const expected = kv.version > 0 ? successorOf(prevKv, kv, revision) : prevKv && deletionOf(kv.key, revision)
      if (textOf(kv) !== textOf(expected)) violated('no write is lost', `${textOf(kv)} follows ${textOf(prevKv)}`)
      if (kv.version === 0) keys.delete(latin1(kv.key))
      else keys.set(latin1(kv.key), kv)
      // The keys of locks have no value.
      if (kv.value.length > 0) this.#noteWritten(kv)
      return { kv, prevKv }
    })
    this.#revisions.push({ changes, keys })
    for (const { kv, prevKv } of changes)
      if (kv.version === 0 && prevKv && latin1(kv.key) === markerKeyOf(prevKv.lease)) this.#endLease(prevKv.lease)
  }

  #noteWritten(kv: KeyValue): void {
    if (this.#written.has(writeOf(kv))) violated('a write takes effect once', textOf(kv))
    if (this.#refused.has(writeOf(kv))) violated('a refused write has no effect', textOf(kv))
    this.#written.add(writeOf(kv))
  }

  /** The last revision has ended a lease. */
  #endLease(id: bigint): void {
    const deleted = this.changesIn(this.revision, this.revision).map(({ kv }) => latin1(kv.key))
    const held = this.keysOfLease(id, this.revision - 1)
    if (deleted.join() !== held.join())
      violated('a lease ends with exactly its keys', `lease ${id} had ${held}, and its end deleted ${deleted}`)
    this.leases.get(id)?.ended(this.#nowMs())
  }

  readonly keysAt = (revision: number): Keys =>
    this.#revisions[revision]?.keys ?? violated('linearizability', `no member has revision ${revision}`)

  /** Sorted. */
  keysOfLease(id: bigint, revision: number): readonly string[] {
    return [...this.keysAt(revision)].flatMap(([key, { lease }]) => (lease === id ? [key] : [])).sort()
  }

  /** The changes of the revisions from `first` to `last`, in order. */
  changesIn(first: number, last: number): readonly Change[] {
    return this.#revisions.slice(first, last + 1).flatMap(({ changes }) => changes)
  }

  /** A client was told that this value was not written. */
  refused(put: { readonly value: Uint8Array }): void {
    if (this.#written.has(writeOf(put))) violated('a refused write has no effect', writeOf(put))
    this.#refused.add(writeOf(put))
  }

  /** Linearizability: a call that began when `endedAt` was `began` has seen this revision. */
  saw(what: string, began: number, revision: number): void {
    if (revision < began) violated('linearizability', `${what} saw revision ${revision}, not ${began}`)
    this.endedAt = Math.max(this.endedAt, revision)
  }

  /** An operation takes effect between its call and its answer, on the state of that moment. */
  ended(what: string, request: Partial<RequestOp>, began: number, response: Partial<ResponseOp>): void {
    const { responseRange, responsePut, responseDeleteRange, responseTxn } = response
    const revision = (responseRange ?? responsePut ?? responseDeleteRange ?? responseTxn)?.header?.revision ?? 0
    const before = revision - Number(isChange(response))
    this.saw(what, began, before)
    this.saw(what, began, revision)
    const { answer, changes } = execute(request, before, this.keysAt)
    if (answerOf(response) !== answer)
      violated('answers match the model', `${what} at ${before} gave ${answerOf(response)}, not ${answer}`)
    const made = this.changesIn(before + 1, revision).map(({ kv }) => textOf(kv))
    if (made.join() !== changes.map(textOf).join())
      violated('a write is atomic', `${what} made ${made}, not ${changes.map(textOf)}`)
  }

  /** Members hash the same revisions to the same number, and a change gives another one. */
  hashed(what: string, compactRevision: number, revision: number, hash: number): void {
    const hashAt = (at: number): number | undefined => this.#hashes.get(`${compactRevision} ${at}`)
    if ((hashAt(revision) ?? hash) !== hash || hashAt(revision - 1) === hash || hashAt(revision + 1) === hash)
      violated('a hash identifies the history', `${what} gives ${hash} for ${compactRevision} to ${revision}`)
    this.#hashes.set(`${compactRevision} ${revision}`, hash)
  }

  /** Members that have applied the same entries have the same keys, history and leases. */
  compare(name: string, { appliedIndex, v3: { store } }: Replica): void {
    this.observe(store)
    const bytes = Buffer.concat(Array.from(store.snapshot(), (part) => part.slice()))
    const known = this.#states.get(appliedIndex) ?? { name, bytes }
    this.#states.set(appliedIndex, known)
    if (!known.bytes.equals(bytes))
      violated('all members have the same state', `v3 differs at ${name} and ${known.name} after entry ${appliedIndex}`)
    for (const [key, { lease }] of this.keysAt(store.revision)) {
      if (lease !== 0n && store.leases.get(lease)?.keys.has(key) !== true)
        violated('a lease ends with exactly its keys', `lease ${lease} at ${name} lacks ${key}`)
    }
  }
}

const isChange = ({ responsePut, responseDeleteRange, responseTxn }: Partial<ResponseOp>): boolean =>
  responsePut !== undefined || (responseDeleteRange?.deleted ?? 0) > 0 || responseTxn?.responses.some(isChange) === true

/**
 * Checks the guarantees of the v3 API. It learns each revision from the first member that has it, and builds its own
 * state from those events. Every answer, every watcher and every other member must agree with that state.
 */
import type { Replica } from '@cluster/kv-server/internal/one-thread'
import {
  decodeKeyValue,
  type KeyRange,
  type KeyValue,
  type MvccStore,
  type Operation,
  type OperationResult,
  prefixRange,
  type WatchEvent,
} from '@cluster/kv-store/v3'
import { violated } from '@cluster/testing/internal/sim'

type Change = { readonly kv: KeyValue; readonly text: string }
type Revision = { readonly changes: readonly Change[]; readonly keys: ReadonlyMap<string, KeyValue> }

/** A value is the number of its write in four bytes, and padding. */
const writeOf = ({ value }: { readonly value: Uint8Array }): string => value.subarray(0, 4).join('.')

const textOf = (kv: KeyValue | undefined): string =>
  kv === undefined
    ? 'nothing'
    : `${kv.key}=${writeOf(kv)} (${kv.createRevision}, ${kv.modRevision}, ${kv.version}, ${kv.lease})`

const eventText = ({ type, kv, prevKv }: WatchEvent): string =>
  `${type} ${textOf(decodeKeyValue(kv))} after ${textOf(prevKv && decodeKeyValue(prevKv))}`

const contains = ({ key, rangeEnd }: KeyRange, other: string): boolean =>
  rangeEnd ? other >= key && (rangeEnd === '\0' || other < rangeEnd) : other === key

const noChange: Revision = { changes: [], keys: new Map() }

export class MvccChecker {
  /** The revision of the latest completed operation. No later operation may see a lower one. */
  endedAt = 1
  /** By revision. */
  readonly #revisions: Revision[] = [noChange, noChange]
  readonly #written = new Set<string>()
  readonly #refused = new Set<string>()
  /** The earliest virtual time at which each lease may expire. */
  readonly #leaseEndsMs = new Map<bigint, number>()
  readonly #leaseExpiriesMs = new Map<bigint, number>()
  readonly #states = new Map<number, { readonly name: string; readonly bytes: Buffer }>()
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

  #inherit(revision: number): void {
    if (this.#parent === undefined || revision <= this.revision) return
    this.#parent.#inherit(revision)
    this.#revisions.push(...this.#parent.#revisions.slice(this.#revisions.length, revision + 1))
  }

  /** Reads the revisions that are new at a member. */
  observe(store: MvccStore): void {
    this.#inherit(store.compactRevision)
    if (store.revision <= this.revision) return
    const watcher = store.watch({ ...prefixRange(''), startRevision: this.revision + 1, prevKv: true }, () => undefined)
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
    const keys = new Map(this.#at(this.revision).keys)
    const changes = events.map((event) => ({ kv: decodeKeyValue(event.kv), text: eventText(event) }))
    for (const { kv, text } of changes) {
      const before = keys.get(kv.key)
      const numbers = { createRevision: before?.createRevision ?? revision, version: (before?.version ?? 0) + 1 }
      const expected = { ...kv, modRevision: revision, ...(kv.version > 0 && numbers) }
      if (!text.endsWith(`${textOf(expected)} after ${textOf(before)}`))
        violated('no write is lost', `${text} follows ${textOf(before)}`)
      if (kv.version === 0) {
        keys.delete(kv.key)
        if (before?.lease) this.#leaseExpiriesMs.set(before.lease, this.#nowMs())
        if (before?.lease) this.#checkLease(before.lease)
        continue
      }
      keys.set(kv.key, kv)
      if (this.#written.has(writeOf(kv))) violated('a write takes effect once', text)
      if (this.#refused.has(writeOf(kv))) violated('a refused write has no effect', text)
      this.#written.add(writeOf(kv))
    }
    this.#revisions.push({ changes, keys })
  }

  #at(revision: number): Revision {
    return this.#revisions[revision] ?? violated('linearizability', `no member has revision ${revision}`)
  }

  /** A client was told that this value was not written. */
  refused(put: { readonly value: Uint8Array }): void {
    if (this.#written.has(writeOf(put))) violated('a refused write has no effect', writeOf(put))
    this.#refused.add(writeOf(put))
  }

  /** A client was told that its lease lasts until then. */
  leased(id: bigint, untilMs: number): void {
    this.#leaseEndsMs.set(id, Math.max(untilMs, this.#leaseEndsMs.get(id) ?? 0))
    this.#checkLease(id)
  }

  #checkLease(id: bigint): void {
    const earlyMs = (this.#leaseEndsMs.get(id) ?? 0) - (this.#leaseExpiriesMs.get(id) ?? Number.POSITIVE_INFINITY)
    if (earlyMs > 0) violated('no lease expires early', `lease ${id}, ${earlyMs.toFixed(0)} ms early`)
  }

  /** Linearizability: an operation takes effect between its call and its answer, on the state of that moment. */
  ended(what: string, operation: Operation, began: number, result: OperationResult): void {
    const changed: string[] = []
    const before = result.revision - Number(isChange(result))
    if (before < began) violated('linearizability', `${what} saw revision ${before}, not ${began}`)
    this.endedAt = Math.max(this.endedAt, result.revision)
    const [answer, expected] = [answerOf(result), this.#rightAnswer(operation, before, changed)]
    if (answer !== expected) violated('answers match the model', `${what} at ${before} gave ${answer}, not ${expected}`)
    const made = before < result.revision ? this.#at(result.revision).changes : []
    if (made.map(({ kv }) => `${kv.key}=${writeOf(kv)}`).join() !== changed.join())
      violated('a write is atomic', `${what} made ${made.map(({ text }) => text)}, not ${changed}`)
  }

  /** For the operations that the clients send: comparisons of MOD, and no key twice in a transaction. */
  #rightAnswer(operation: Operation, revision: number, changed: string[]): string {
    const { keys } = this.#at((operation.kind === 'range' && operation.revision) || revision)
    if (operation.kind === 'txn') {
      const succeeded = operation.compare.every(({ key, operand }) => (keys.get(key)?.modRevision ?? 0) === operand)
      const branch = succeeded ? operation.success : operation.failure
      return `${succeeded} [${branch.map((inner) => this.#rightAnswer(inner, revision, changed))}]`
    }
    const kvs = [...keys.values()].filter(({ key }) => contains(operation, key))
    kvs.sort((one, other) => (one.key < other.key ? -1 : 1))
    if (operation.kind === 'put') changed.push(`${operation.key}=${writeOf(operation)}`)
    if (operation.kind === 'delete-range') changed.push(...kvs.map(({ key }) => `${key}=`))
    return `${kvs.length}: ${kvs.slice(0, (operation.kind === 'range' && operation.limit) || undefined).map(textOf)}`
  }

  /** A watcher gets exactly the events of its range, in order, up to the revision that it is told. */
  watched(who: string, range: KeyRange, [from, to]: readonly [number, number], events: readonly WatchEvent[]): void {
    const changes = this.#revisions.slice(from, to + 1).flatMap((revision) => revision.changes)
    const expected = changes.filter(({ kv }) => contains(range, kv.key)).map(({ text }) => text)
    if (events.map(eventText).join() !== expected.join())
      violated('watches are in order and complete', `${who} got [${events.map(eventText)}], not [${expected}]`)
  }

  /** Members that have applied the same entries have the same keys, history and leases. */
  compare(name: string, { appliedIndex, v3: { store } }: Replica): void {
    this.observe(store)
    const bytes = Buffer.concat(Array.from(store.snapshot(), (part) => part.slice()))
    const known = this.#states.get(appliedIndex) ?? { name, bytes }
    this.#states.set(appliedIndex, known)
    if (!known.bytes.equals(bytes))
      violated('all members have the same state', `v3 differs at ${name} and ${known.name} after entry ${appliedIndex}`)
  }
}

function isChange(result: OperationResult): boolean {
  if (result.kind === 'txn') return result.responses.some(isChange)
  return result.kind === 'put' || (result.kind === 'delete-range' && result.deleted > 0)
}

function answerOf(result: OperationResult): string {
  if (result.kind === 'txn') return `${result.succeeded} [${result.responses.map(answerOf)}]`
  const kvs =
    result.kind === 'range' ? result.kvs : result.kind === 'put' ? [result.prevKv ?? []].flat() : result.prevKvs
  return `${result.kind === 'range' ? result.count : kvs.length}: ${kvs.map((kv) => textOf(decodeKeyValue(kv)))}`
}

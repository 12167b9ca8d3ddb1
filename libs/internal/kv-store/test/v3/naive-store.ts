/** The rules of etcd's v3 store in their plainest form: a full copy of all keys for each revision. */
import type {
  Compare,
  KeyRange,
  KeyValue,
  MvccCommand,
  MvccErrorCode,
  Operation,
  RangeRequest,
  WatchRequest,
} from '../../src/index.ts'

type Keys = Map<string, KeyValue>
export type NaiveEvent = { type: 'put' | 'delete'; revision: number; kv: KeyValue; prevKv: KeyValue | undefined }

const absent = { createRevision: 0, modRevision: 0, version: 0, value: new Uint8Array(), lease: 0n }

const contains = ({ key, rangeEnd }: KeyRange, other: string): boolean =>
  rangeEnd ? other >= key && (rangeEnd === '\0' || other < rangeEnd) : other === key

const order = (one: unknown, other: unknown): number =>
  one instanceof Uint8Array && other instanceof Uint8Array
    ? Buffer.compare(one, other)
    : Number((one as string) > (other as string)) - Number((one as string) < (other as string))

const select = (keys: Keys, range: KeyRange): KeyValue[] =>
  [...keys.values()].filter(({ key }) => contains(range, key)).sort((one, other) => order(one.key, other.key))

const fieldOf = (kv: KeyValue, target: Compare['target'] | 'key') =>
  kv[target === 'create' ? 'createRevision' : target === 'mod' ? 'modRevision' : target]

export class NaiveStore {
  /** By revision. */
  readonly #states: Keys[] = [new Map(), new Map()]
  readonly #events: NaiveEvent[] = []
  readonly leases = new Map<bigint, { ttlSeconds: number; deadlineMs: number }>()
  compactRevision = -1

  get revision(): number {
    return this.#states.length - 1
  }

  get keys(): Keys {
    return this.#states.at(-1) ?? new Map()
  }

  eventsOf(request: WatchRequest, from: number, to: number): NaiveEvent[] {
    return this.#events
      .filter(({ revision, kv }) => revision >= from && revision <= to && contains(request, kv.key))
      .filter(({ type }) => !(type === 'put' ? request.noPut : request.noDelete))
      .map((event) => (request.prevKv ? event : { ...event, prevKv: undefined }))
  }

  /** Without alarms. */
  apply(command: MvccCommand, timeMs: number): object {
    const done = (more = {}) => ({ kind: command.kind, revision: this.revision, ...more })
    switch (command.kind) {
      case 'compact':
        if (command.revision <= this.compactRevision) return refused('compacted')
        if (command.revision > this.revision) return refused('future-revision')
        this.compactRevision = command.revision
        return done()
      case 'lease-grant':
        if (this.leases.has(command.id)) return refused('lease-exists')
        this.leases.set(command.id, { ttlSeconds: command.ttlSeconds, deadlineMs: timeMs + 1000 * command.ttlSeconds })
        return done()
      case 'lease-revoke':
        return this.#revoke(command.id) ? done() : refused('lease-not-found')
      case 'lease-renew':
        for (const [id, lease] of this.leases)
          if (command.ids.includes(id)) lease.deadlineMs = timeMs + 1000 * lease.ttlSeconds
        return done({ ttlsSeconds: command.ids.map((id) => this.leases.get(id)?.ttlSeconds ?? 0) })
      case 'alarm':
        throw new Error('the model has no alarms')
      default: {
        const code = this.#check(command)
        return code === undefined ? this.#run(command, this.keys, this.revision + 1) : refused(code)
      }
    }
  }

  #check(operation: Operation): MvccErrorCode | undefined {
    const chosen = (one: Operation): Operation[] =>
      one.kind === 'txn' ? (succeeds(one.compare, this.keys) ? one.success : one.failure).flatMap(chosen) : [one]
    const isTxn = operation.kind === 'txn'
    for (const put of chosen(operation).filter((one) => one.kind === 'put')) {
      const lacksKey = (put.ignoreLease || put.ignoreValue) && !this.keys.has(put.key)
      if (put.lease && !this.leases.has(put.lease) && !(isTxn && lacksKey)) return 'lease-not-found'
      if (lacksKey) return 'key-not-found'
    }
    for (const { revision = 0 } of chosen(operation).filter((one) => one.kind === 'range')) {
      if (revision > this.revision) return 'future-revision'
      if ((isTxn ? revision !== 0 : revision > 0) && revision < this.compactRevision) return 'compacted'
    }
    return undefined
  }

  #run(operation: Operation, before: Keys, revision: number): object {
    const { kind } = operation
    if (kind === 'range') return this.#range(operation)
    if (kind === 'txn') {
      const succeeded = succeeds(operation.compare, before)
      const responses = (succeeded ? operation.success : operation.failure).map((one) =>
        this.#run(one, before, revision),
      )
      return { kind, revision: this.revision, succeeded, responses }
    }
    const old = select(this.keys, operation)
    if (kind === 'delete-range') {
      for (const { key } of old) this.#change({ ...absent, key, modRevision: revision })
      return { kind, revision: this.revision, deleted: old.length, prevKvs: operation.prevKv ? old : [] }
    }
    const [previous = absent] = old
    this.#change({
      key: operation.key,
      createRevision: previous.createRevision || revision,
      modRevision: revision,
      version: previous.version + 1,
      value: operation.ignoreValue ? previous.value : operation.value,
      lease: operation.ignoreLease ? previous.lease : (operation.lease ?? 0n),
    })
    return { kind, revision, prevKv: operation.prevKv ? old[0] : undefined }
  }

  #range(request: RangeRequest): object {
    const { limit = 0, revision = 0, sortOrder = 'none', sortTarget = 'key' } = request
    const { minModRevision = 0, maxModRevision = 0, minCreateRevision = 0, maxCreateRevision = 0 } = request
    const all = select((revision > 0 && this.#states[revision]) || this.keys, request)
    const hasFilter = minModRevision || maxModRevision || minCreateRevision || maxCreateRevision
    const kvs = all
      .slice(0, request.countOnly ? 0 : limit > 0 && sortOrder === 'none' && !hasFilter ? limit + 1 : undefined)
      .filter(({ modRevision: at }) => at >= minModRevision && (maxModRevision === 0 || at <= maxModRevision))
      .filter(
        ({ createRevision: at }) => at >= minCreateRevision && (maxCreateRevision === 0 || at <= maxCreateRevision),
      )
      .sort(
        (one, other) =>
          (sortOrder === 'descend' ? -1 : 1) * order(fieldOf(one, sortTarget), fieldOf(other, sortTarget)),
      )
      .map((kv) => (request.keysOnly ? { ...kv, value: absent.value } : kv))
    const more = limit > 0 && kvs.length > limit
    return { kind: 'range', revision: this.revision, kvs: more ? kvs.slice(0, limit) : kvs, more, count: all.length }
  }

  #revoke(id: bigint): boolean {
    const modRevision = this.revision + 1
    for (const { key, lease } of select(this.keys, { key: '', rangeEnd: '\0' }))
      if (lease === id) this.#change({ ...absent, key, modRevision })
    return this.leases.delete(id)
  }

  #change(kv: KeyValue): void {
    const revision = kv.modRevision
    this.#states[revision] ??= new Map(this.keys)
    if (kv.version === 0) this.keys.delete(kv.key)
    else this.keys.set(kv.key, kv)
    const prevKv = kv.createRevision === revision ? undefined : this.#states[revision - 1]?.get(kv.key)
    this.#events.push({ type: kv.version === 0 ? 'delete' : 'put', revision, kv, prevKv })
  }
}

const refused = (code: MvccErrorCode) => ({ kind: 'refused', code })

const succeeds = (compares: readonly Compare[], keys: Keys): boolean =>
  compares.every((compare) => {
    const kvs = select(keys, compare)
    if (kvs.length === 0 && compare.target === 'value') return false
    return (kvs.length === 0 ? [{ ...absent, key: '' }] : kvs).every((kv) => {
      const sign = order(fieldOf(kv, compare.target), compare.operand)
      return { equal: sign === 0, 'not-equal': sign !== 0, greater: sign > 0, less: sign < 0 }[compare.result]
    })
  })

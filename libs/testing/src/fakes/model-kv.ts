/**
 * The `Kv` port in memory: the reference model for adapters, and the store for tests of services. TTLs run on the
 * injected clock. As in etcd v2, the first put below a directory creates it, and only `deletePrefix` removes it.
 */

import {
  type Conflict,
  type DeleteOptions,
  type Key,
  type Kv,
  type KvEntry,
  KvError,
  type KvEvent,
  type KvSnapshot,
  type PutOptions,
  type Revision,
} from '@cluster/kv'
import {
  ancestorKeys,
  checkKey,
  checkPrefix,
  closedError,
  isKeyUnderPrefix,
  parseDeleteOptions,
  parsePutOptions,
  toRevision,
  toWellFormed,
  validateAbortSignal,
  validateWatchArguments,
} from '@cluster/kv/internal'
import {
  type Clock,
  compareUtf8,
  createHandle,
  err,
  getOrCreate,
  type Handle,
  argumentRules as is,
  isClusterError,
  ok,
  type Result,
  systemClock,
} from '@cluster/prelude'
import { booleanRule, checkArgument, timeRule } from '../errors.ts'
import { preconditionHolds } from './precondition.ts'

/** The options of `createModelKv`. All are optional. */
export type ModelKvOptions = {
  /** Default: the system clock. */
  readonly clock?: Clock | undefined
  /** Events kept for watches that start in the past. Default 1000. */
  readonly historyMax?: number
  /** Every refresh takes a revision, as in etcd's v2 API. Default: only one that changes the TTL. */
  readonly logsRefreshes?: boolean | undefined
  /** How long a request on a slow or frozen store waits before it ends with `kv/timeout`. Default 1000. */
  readonly requestTimeoutMs?: number
  /** The hint of that error. Default: one for the author of a test. */
  readonly timeoutHint?: string
}

/** One connection to a model store. Faults of a connection are its own; the store's are shared by all connections. */
export type ModelKv = Kv &
  Handle & {
    /** Another connection to the same store, with faults of its own. */
    readonly connect: () => ModelKv
    /**
     * Partitions this connection: requests and watches fail with `kv/unavailable`. The store keeps running and keys
     * expire.
     */
    readonly setUnavailable: (unavailable: boolean) => void
    /**
     * Delays each request on this connection. With a delay of at least the request timeout, requests fail with
     * `kv/timeout`, but writes are still applied.
     */
    readonly setSlow: (delayMs: number) => void
    /**
     * Pauses the store: requests on all connections fail with `kv/timeout`, and no key expires. `thaw` expires overdue
     * keys, then applies the writes that were sent meanwhile, in order.
     */
    readonly freeze: () => void
    /** Resumes the store after `freeze`. */
    readonly thaw: () => void
    /**
     * Discards the event history: a new watch from an earlier revision fails with `kv/compacted`. Open watches
     * continue.
     */
    readonly compact: () => void
    /** The store's latest revision. */
    readonly revision: () => Revision
  }

/**
 * Creates an empty store and returns a connection to it. Closing any connection stops the store's expiry timer;
 * calls on that connection then fail with `kv/closed`.
 */
export function createModelKv(options: ModelKvOptions = {}): ModelKv {
  checkArgument.options('options', options, {
    clock: is.optional(is.having('a clock, as from createManualClock', 'nowMs', 'monotonicMs', 'sleep')),
    historyMax: is.optional(is.integer(0)),
    logsRefreshes: is.optional(booleanRule),
    requestTimeoutMs: is.optional(timeRule),
    timeoutHint: is.optional(is.string),
  })
  return new Connection(new Store(options))
}

type Stored = {
  readonly entry: KvEntry
  readonly ttlSeconds: number | undefined
  readonly deadlineMs: number | undefined
}
type Watcher = { readonly prefix: Key; readonly pending: KvEvent[]; wake: () => void }
type WithoutRevision<T> = T extends KvEvent ? Omit<T, 'revision'> : never

class Store {
  readonly clock: Clock
  readonly requestTimeoutMs: number
  readonly timeoutHint: string
  readonly watchers = new Set<Watcher>()
  frozen = false
  revision = toRevision(0)
  readonly #historyMax: number
  readonly #logsRefreshes: boolean
  readonly #entries = new Map<Key, Stored>()
  /** Each directory, with all keys below it at any depth. */
  readonly #directories = new Map<Key, Set<Key>>()
  /** The keys of each prefix that was read since a key has last been created or removed. */
  readonly #sortedKeys = new Map<Key, readonly Key[]>()
  readonly #history: KvEvent[] = []
  readonly #overdueWrites: (() => void)[] = []
  #forgotten = 0
  #closed = false
  /** Lower bound of the earliest expiry. */
  #nextExpiryMs = Number.POSITIVE_INFINITY
  #alarm: { readonly deadlineMs: number; readonly abort: AbortController } | undefined

  constructor({
    clock = systemClock,
    historyMax = 1000,
    logsRefreshes = false,
    requestTimeoutMs = 1000,
    timeoutHint = 'a test asked for this: setSlow(0) or thaw()',
  }: ModelKvOptions) {
    this.clock = clock
    this.#historyMax = historyMax
    this.#logsRefreshes = logsRefreshes
    this.requestTimeoutMs = requestTimeoutMs
    this.timeoutHint = timeoutHint
  }

  range(prefix: Key): KvSnapshot {
    this.#expire()
    const keys = getOrCreate(this.#sortedKeys, prefix, () =>
      [...(prefix === '/' ? this.#entries.keys() : (this.#directories.get(prefix) ?? []))].sort(compareUtf8),
    )
    return {
      revision: this.revision,
      entries: keys.map((key) => this.#shown(key)).filter((each) => each !== undefined),
    }
  }

  get(key: Key): KvEntry | undefined {
    this.#expire()
    return this.#shown(key)
  }

  put(key: Key, value: string, { onlyIf, ttlSeconds, isRefresh }: PutOptions): Result<Revision, Conflict> {
    const found = this.get(key)
    const blocking = ancestorKeys(key).find((directory) => this.#entries.has(directory))
    if (blocking !== undefined) throw new KvError('kv/invalid-key', `key ${key} leads through the value ${blocking}`)
    if (this.#directories.has(key)) {
      // As in etcd: a create on a directory is a conflict; any other write to it is an error.
      if (onlyIf?.kind === 'absent') return conflict(key, undefined)
      throw new KvError('kv/invalid-key', `key ${key} names a directory`)
    }
    if (!preconditionHolds(onlyIf, found)) return conflict(key, found)
    if (found === undefined) this.#add(key)
    const put: WithoutRevision<KvEvent> = { type: 'put', key, value: toWellFormed(value), ...onlyTtl(ttlSeconds) }
    const kept = !this.#logsRefreshes && this.#entries.get(key)?.ttlSeconds === ttlSeconds ? found?.revision : undefined
    const revision = isRefresh === true ? (kept ?? this.#next()) : this.#record(put)
    const deadlineMs = ttlSeconds === undefined ? undefined : this.clock.monotonicMs() + ttlSeconds * 1000
    const createdRevision = onlyIf === undefined ? undefined : (found?.createdRevision ?? found?.revision)
    const created = createdRevision === undefined || createdRevision === revision ? {} : { createdRevision }
    this.#entries.set(key, { entry: { key, value: put.value, revision, ...created }, ttlSeconds, deadlineMs })
    if (deadlineMs !== undefined && deadlineMs < this.#nextExpiryMs) this.#setAlarm(deadlineMs)
    return ok(revision)
  }

  delete(key: Key, { onlyIf }: DeleteOptions): Result<Revision, Conflict> {
    const found = this.get(key)
    if (found === undefined || !preconditionHolds(onlyIf, found)) return conflict(key, found)
    this.#remove(key)
    return ok(this.#record({ type: 'delete', key, expired: false }))
  }

  deletePrefix(prefix: Key): Revision {
    this.#expire()
    if (prefix === '/') {
      const tops = new Set([...this.#directories.keys(), ...this.#entries.keys()].map((key) => topOf(key)))
      for (const top of tops) this.deletePrefix(top)
    } else if (this.#remove(prefix)) {
      this.#record({ type: 'delete', key: prefix, expired: false })
    } else if (this.#directories.has(prefix)) {
      for (const key of this.#directories.get(prefix) ?? []) this.#remove(key)
      for (const key of this.#directories.keys())
        if (key === prefix || isKeyUnderPrefix(prefix, key)) this.#directories.delete(key)
      this.#record({ type: 'delete-prefix', key: prefix, expired: false })
    }
    return this.revision
  }

  watch(watcher: Watcher, after: Revision): void {
    this.#expire()
    if (after < this.#forgotten) {
      throw new KvError(
        'kv/compacted',
        `history up to revision ${this.#forgotten} is gone, asked for what follows ${after}`,
      )
    }
    for (const event of this.#history) if (event.revision > after) tell(watcher, event)
    this.watchers.add(watcher)
  }

  compact(): void {
    this.#history.length = 0
    this.#forgotten = this.revision
  }

  writeAfterThaw(write: () => void): void {
    this.#overdueWrites.push(write)
  }

  thaw(): void {
    this.frozen = false
    this.#expire()
    // The callers of these writes have timed out, so their errors are dropped.
    for (const write of this.#overdueWrites.splice(0)) {
      try {
        write()
      } catch (error) {
        if (!isClusterError(error)) throw error
      }
    }
  }

  wakeWatchers(): void {
    for (const watcher of this.watchers) watcher.wake()
  }

  close(): void {
    this.#closed = true
    this.#alarm?.abort.abort()
  }

  #add(key: Key): void {
    this.#sortedKeys.clear()
    for (const directory of ancestorKeys(key)) getOrCreate(this.#directories, directory, () => new Set()).add(key)
  }

  #remove(key: Key): boolean {
    this.#sortedKeys.clear()
    for (const directory of ancestorKeys(key)) this.#directories.get(directory)?.delete(key)
    return this.#entries.delete(key)
  }

  #shown(key: Key): KvEntry | undefined {
    const stored = this.#entries.get(key)
    if (stored?.deadlineMs === undefined) return stored?.entry
    return { ...stored.entry, ttlSeconds: Math.ceil((stored.deadlineMs - this.clock.monotonicMs()) / 1000) }
  }

  #next(): Revision {
    this.revision = toRevision(this.revision + 1)
    return this.revision
  }

  #record(what: WithoutRevision<KvEvent>): Revision {
    const event: KvEvent = { ...what, revision: this.#next() }
    this.#history.push(event)
    if (this.#history.length > this.#historyMax) this.#forgotten = this.#history.shift()?.revision ?? this.#forgotten
    for (const watcher of this.watchers) tell(watcher, event)
    return this.revision
  }

  #expire(): void {
    const nowMs = this.clock.monotonicMs()
    if (this.frozen || nowMs < this.#nextExpiryMs) return
    const overdue: { readonly key: Key; readonly deadlineMs: number }[] = []
    let nextMs = Number.POSITIVE_INFINITY
    for (const { entry, deadlineMs = Number.POSITIVE_INFINITY } of this.#entries.values()) {
      if (deadlineMs <= nowMs) overdue.push({ key: entry.key, deadlineMs })
      else nextMs = Math.min(nextMs, deadlineMs)
    }
    for (const { key } of overdue.sort((left, right) => left.deadlineMs - right.deadlineMs)) {
      this.#remove(key)
      this.#record({ type: 'delete', key, expired: true })
    }
    this.#setAlarm(nextMs)
  }

  /** The store keeps a single timer, set to the earliest expiry. */
  #setAlarm(deadlineMs: number): void {
    this.#nextExpiryMs = deadlineMs
    if (this.#closed || this.#alarm?.deadlineMs === deadlineMs) return
    this.#alarm?.abort.abort()
    this.#alarm = undefined
    if (deadlineMs === Number.POSITIVE_INFINITY) return
    const alarm = { deadlineMs, abort: new AbortController() }
    this.#alarm = alarm
    void this.clock.sleep(deadlineMs - this.clock.monotonicMs(), alarm.abort.signal).then(() => {
      if (this.#alarm !== alarm) return
      this.#alarm = undefined
      // A timer may fire slightly early; the expiry pass then sets a new one.
      this.#nextExpiryMs = Number.NEGATIVE_INFINITY
      this.#expire()
    })
  }
}

class Connection implements ModelKv {
  readonly #store: Store
  #unavailable = false
  #closed = false
  #delayMs = 0

  constructor(store: Store) {
    this.#store = store
  }

  async range(prefix: Key, signal?: AbortSignal): Promise<KvSnapshot> {
    checkPrefix(prefix)
    return this.#request('read', () => this.#store.range(prefix), signal)
  }

  async get(key: Key, signal?: AbortSignal): Promise<KvEntry | undefined> {
    checkKey(key)
    return this.#request('read', () => this.#store.get(key), signal)
  }

  async put(key: Key, value: string, options?: PutOptions): Promise<Result<Revision, Conflict>> {
    const given = parsePutOptions(key, value, options)
    return this.#request('write', () => this.#store.put(key, value, given), given.signal)
  }

  async delete(key: Key, options?: DeleteOptions): Promise<Result<Revision, Conflict>> {
    const given = parseDeleteOptions(key, options)
    return this.#request('write', () => this.#store.delete(key, given), given.signal)
  }

  async deletePrefix(prefix: Key, signal?: AbortSignal): Promise<Revision> {
    checkPrefix(prefix)
    return this.#request('write', () => this.#store.deletePrefix(prefix), signal)
  }

  async *watch(prefix: Key, after: Revision, signal: AbortSignal): AsyncGenerator<readonly KvEvent[], void, undefined> {
    validateWatchArguments(prefix, after, signal)
    const watcher: Watcher = { prefix, pending: [], wake: () => undefined }
    const wake = (): void => watcher.wake()
    signal.addEventListener('abort', wake)
    try {
      await this.#request('read', () => this.#store.watch(watcher, after), signal)
      while (!signal.aborted && !this.#closed) {
        if (this.#unavailable) throw unavailable()
        if (this.#store.frozen) await this.#waitFrozen(signal)
        else if (watcher.pending.length > 0) yield watcher.pending.splice(0)
        else await new Promise<void>((resolve) => Object.assign(watcher, { wake: resolve }))
      }
    } catch (error) {
      if (!signal.aborted && !this.#closed) throw error
    } finally {
      signal.removeEventListener('abort', wake)
      this.#store.watchers.delete(watcher)
    }
  }

  connect(): ModelKv {
    return new Connection(this.#store)
  }

  setUnavailable(isUnavailable: boolean): void {
    this.#unavailable = isUnavailable
    this.#store.wakeWatchers()
  }

  setSlow(delayMs: number): void {
    this.#delayMs = delayMs
  }

  freeze(): void {
    this.#store.frozen = true
    this.#store.wakeWatchers()
  }

  thaw(): void {
    this.#store.thaw()
  }

  compact(): void {
    this.#store.compact()
  }

  revision(): Revision {
    return this.#store.revision
  }

  readonly close = createHandle(() => {
    this.#closed = true
    this.#store.close()
    this.#store.wakeWatchers()
  }).close
  readonly [Symbol.asyncDispose] = this.close

  async #request<T>(effect: 'read' | 'write', act: () => T, signal: AbortSignal | undefined): Promise<T> {
    validateAbortSignal(signal)
    throwIfAborted(signal)
    if (this.#closed) throw closedError()
    if (this.#unavailable) throw unavailable()
    if (this.#store.frozen) {
      if (effect === 'write') this.#store.writeAfterThaw(act)
      await this.#waitFrozen(signal)
    }
    if (this.#delayMs > 0) {
      const timeoutMs = this.#store.requestTimeoutMs
      const isTooSlow = this.#delayMs >= timeoutMs
      await this.#store.clock.sleep(Math.min(this.#delayMs, timeoutMs), signal)
      throwIfAborted(signal)
      if (isTooSlow) {
        if (effect === 'write') act()
        throw timedOut(this.#store)
      }
    }
    return act()
  }

  /** A frozen store never answers: the request times out even if the store thaws meanwhile. */
  async #waitFrozen(signal: AbortSignal | undefined): Promise<never> {
    await this.#store.clock.sleep(this.#store.requestTimeoutMs, signal)
    throwIfAborted(signal)
    throw timedOut(this.#store)
  }
}

const topOf = (key: Key): Key => ancestorKeys(key)[0] ?? key

const onlyTtl = (ttlSeconds: number | undefined): { readonly ttlSeconds?: number } =>
  ttlSeconds === undefined ? {} : { ttlSeconds }

const conflict = (key: Key, found: KvEntry | undefined): Result<Revision, Conflict> =>
  err({ kind: 'conflict', key, found })

/** Delivers the event if it concerns the watcher's prefix. A deleted parent is reported as the watcher's own prefix. */
function tell(watcher: Watcher, event: KvEvent): void {
  if (isKeyUnderPrefix(watcher.prefix, event.key)) watcher.pending.push(event)
  else if (event.type !== 'delete-prefix') return
  else if (event.key !== watcher.prefix && !isKeyUnderPrefix(event.key, watcher.prefix)) return
  else watcher.pending.push({ ...event, key: watcher.prefix })
  watcher.wake()
}

const unavailable = (): KvError =>
  new KvError('kv/unavailable', 'the model store is cut off', { hint: 'a test asked for this: setUnavailable(false)' })

const timedOut = ({ requestTimeoutMs, timeoutHint: hint }: Store): KvError =>
  new KvError('kv/timeout', `the model store did not answer within ${requestTimeoutMs} ms`, { hint })

function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw new KvError('kv/aborted', 'the caller gave up the request')
}

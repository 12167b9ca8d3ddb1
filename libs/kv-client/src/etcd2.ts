/**
 * Implements `Kv` with etcd's v2 API. Reads use `quorum=true`, so they are linearizable.
 * @see docs/rules/etcd-v2.md §1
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
  type Precondition,
  type PutOptions,
  type Revision,
} from '@cluster/kv'
import {
  ancestorIsValueError,
  checkKey,
  checkPrefix,
  compareEntries,
  keyIsDirectoryError,
  parseDeleteOptions,
  parsePutOptions,
  toRevision,
  toWellFormed,
  validateAbortSignal,
  validateWatchArguments,
} from '@cluster/kv/internal'
import { err, ok, type Result } from '@cluster/prelude'
import { flattenV2NodeToEntries, v2NodeToKvEntry } from './etcd2-codec.ts'
import {
  invalidResponseError,
  isTooLarge,
  type KeysRequest,
  sendWithFailover,
  type V2Connection,
  v2ErrorToKvError,
} from './exchange.ts'
import { createTtlRefreshSupportCheck } from './refresh-support.ts'
import type { KeysError, V2Node } from './v2-response.ts'
import { watchLoop } from './watch-loop.ts'

/** etcd rejects a form body above 10 MiB. */
const formSizeBytesMax = 10 * 1024 * 1024

/** The client remembers the revisions of at most this many leased keys: those that it has renewed last. */
const leasedKeysMax = 1000

/** etcd's error codes (docs/rules/etcd-v2.md §1.10). */
const [keyNotFound, compareFailed, notAFile, notADirectory, keyExists, unauthorized] = [100, 101, 102, 104, 105, 110]

/** Creates a `Kv` on a v2 connection. */
export function createEtcd2Kv(connection: V2Connection): Kv & { readonly clusterId: () => string | undefined } {
  const { root } = connection
  const canRefresh = createTtlRefreshSupportCheck(connection)
  let clusterId: string | undefined
  const leased = new Map<Key, { readonly value: string; readonly revision: Revision }>()
  const onWire = (key: Key): Key => (root === '/' ? key : key === '/' ? root : root + key)
  const fromWire = (key: Key): Key => (root === '/' ? key : key === root ? '/' : key.slice(root.length))
  const pathOf = (key: Key): string => `/v2/keys${escapeKey(onWire(key))}`

  const ask = async (method: KeysRequest['method'], target: string, signal?: AbortSignal, form?: string) => {
    const answered = await sendWithFailover(connection, { method, target, signal, form })
    clusterId = answered.clusterId ?? clusterId
    return answered
  }

  /** The node at a key, one level deep; `undefined` when nothing is there. */
  const read = async (key: Key, signal: AbortSignal | undefined): Promise<V2Node | undefined> => {
    const { answer, endpoint } = await ask('GET', `${pathOf(key)}?quorum=true`, signal)
    if (answer.kind === 'done') return answer.node
    if (isNothingThere(answer)) return undefined
    throw refused(answer, endpoint)
  }

  const readEntry = async (key: Key, signal: AbortSignal | undefined): Promise<KvEntry | undefined> => {
    const node = await read(key, signal)
    return node === undefined || node.isDirectory ? undefined : v2NodeToKvEntry(node, fromWire)
  }

  const put = async (key: Key, value: string, options: PutOptions): Promise<Result<Revision, Conflict>> => {
    const { onlyIf, ttlSeconds, isRefresh, isLeased, signal } = options
    if (onlyIf?.kind === 'revision' && onlyIf.revision === 0) return conflict(key, await readEntry(key, signal))
    if (onlyIf?.kind === 'value' && onlyIf.value === '') {
      // etcd ignores an empty `prevValue`, so compare the revision instead.
      const node = await read(key, signal)
      if (node?.isDirectory === true) throw keyIsDirectoryError(key)
      const entry = node && v2NodeToKvEntry(node, fromWire)
      if (entry?.value !== '') return conflict(key, entry)
      return put(key, value, { ...options, onlyIf: { kind: 'revision', revision: entry.revision } })
    }
    const content = isRefresh === true && (await canRefresh(signal)) ? 'refresh=true' : `value=${escapeValue(value)}`
    const form = [content, ttlSeconds && `ttl=${ttlSeconds}`, isLeased && 'lease=true', conditionOf(onlyIf)]
      .filter(Boolean)
      .join('&')
    if (form.length > formSizeBytesMax) {
      const message = `the value is ${form.length} bytes long when encoded, etcd takes ${formSizeBytesMax}`
      throw new KvError('kv/refused', message, { hint: 'store less in one key' })
    }
    const { answer, endpoint } = await ask('PUT', pathOf(key), signal, form)
    if (answer.kind === 'done') {
      // etcd accepts an update of a directory with an empty value, and changes only its TTL.
      if (answer.node.isDirectory) throw keyIsDirectoryError(key)
      const revision = revisionOf(answer.node, endpoint)
      if (answer.action === 'renew') leased.set(key, { value, revision })
      // The client is not told when a key expires, so the oldest one makes room.
      if (leased.size > leasedKeysMax) leased.delete(leased.keys().next().value ?? key)
      return ok(revision)
    }
    if ([keyNotFound, compareFailed, keyExists].includes(answer.errorCode)) return conflict(key, undefined)
    if (answer.errorCode === notAFile) throw keyIsDirectoryError(key)
    if (answer.errorCode === notADirectory) throw ancestorIsValueError(key, fromWire(answer.cause))
    throw refused(answer, endpoint)
  }

  /** A key whose last refresh kept its revision is compared by that, which is much shorter than its value. */
  const putOrRenew: typeof put = async (key, value, options) => {
    const last = leased.get(key)
    leased.delete(key)
    if (options.isRefresh !== true || options.onlyIf?.kind !== 'value' || last?.value !== value)
      return put(key, value, options)
    const renewed = await put(key, value, { ...options, onlyIf: { kind: 'revision', revision: last.revision } })
    return renewed.ok ? renewed : put(key, value, options)
  }

  const remove = async (key: Key, options: DeleteOptions): Promise<Result<Revision, Conflict>> => {
    const { onlyIf, signal } = options
    leased.delete(key)
    // No existing key is absent or at revision 0, so a delete with either precondition always conflicts.
    if (onlyIf?.kind === 'absent' || (onlyIf?.kind === 'revision' && onlyIf.revision === 0)) {
      return conflict(key, await readEntry(key, signal))
    }
    if (onlyIf?.kind === 'value' && onlyIf.value === '') {
      const entry = await readEntry(key, signal)
      if (entry?.value !== '') return conflict(key, entry)
      return remove(key, { ...options, onlyIf: { kind: 'revision', revision: entry.revision } })
    }
    const query = onlyIf?.kind === 'present' ? '' : conditionOf(onlyIf)
    const { answer, endpoint } = await ask('DELETE', query === '' ? pathOf(key) : `${pathOf(key)}?${query}`, signal)
    if (answer.kind === 'done') return ok(revisionOf(answer.node, endpoint))
    if (isNothingThere(answer) || [compareFailed, notAFile].includes(answer.errorCode)) return conflict(key, undefined)
    throw refused(answer, endpoint)
  }

  const removeTree = async (prefix: Key, signal: AbortSignal | undefined): Promise<Revision> => {
    const { answer, endpoint } = await ask('DELETE', `${pathOf(prefix)}?recursive=true`, signal)
    if (answer.kind === 'done') return revisionOf(answer.node, endpoint)
    if (isNothingThere(answer)) return toRevision(answer.index)
    throw refused(answer, endpoint)
  }

  return {
    clusterId: () => clusterId,
    range: async (prefix, signal, { omitValuesAboveBytes: valueBytesMax } = {}): Promise<KvSnapshot> => {
      checkPrefix(prefix)
      validateAbortSignal(signal)
      const target = `${pathOf(prefix)}?recursive=true&quorum=true`
      const { answer, endpoint } = await ask('GET', target, signal).catch((error: unknown) => {
        if (valueBytesMax === undefined || !isTooLarge(error)) throw error
        connection.log.warn('the listing is too large, reading it without long values', { prefix, valueBytesMax })
        return sendWithFailover(connection, { method: 'GET', target, signal, valueBytesMax })
      })
      if (answer.kind === 'refused' && !isNothingThere(answer)) throw refused(answer, endpoint)
      const entries = answer.kind === 'done' ? flattenV2NodeToEntries(answer.node, fromWire) : []
      return { revision: toRevision(answer.index), entries: entries.toSorted(compareEntries) }
    },
    get: async (key, signal) => {
      checkKey(key)
      validateAbortSignal(signal)
      return readEntry(key, signal)
    },
    put: async (key, value, options) => putOrRenew(key, value, parsePutOptions(key, value, options)),
    delete: async (key, options) => remove(key, parseDeleteOptions(key, options)),
    deletePrefix: async (prefix, signal) => {
      checkPrefix(prefix)
      validateAbortSignal(signal)
      if (prefix !== '/' || root !== '/') return removeTree(prefix, signal)
      // etcd cannot delete its root, so delete each child.
      const { answer, endpoint } = await ask('GET', `${pathOf('/')}?quorum=true`, signal)
      if (answer.kind === 'refused') throw refused(answer, endpoint)
      let revision = toRevision(answer.index)
      for (const { key } of answer.node.nodes) revision = await removeTree(key, signal)
      return revision
    },
    watch: async function* (prefix, after, signal) {
      validateWatchArguments(prefix, after, signal)
      const options = { ...connection, path: pathOf(prefix), wirePrefix: onWire(prefix), after, signal, clusterId }
      try {
        for await (const events of watchLoop(options)) {
          yield events.map((event): KvEvent => ({ ...event, key: fromWire(event.key) }))
        }
      } catch (error) {
        if (!signal.aborted) throw error
      }
    },
  }
}

/** A precondition as a parameter of a form or query; empty if there is none. */
function conditionOf(onlyIf: Precondition | undefined): string {
  if (onlyIf === undefined) return ''
  if (onlyIf.kind === 'value') return `prevValue=${escapeValue(onlyIf.value)}`
  return onlyIf.kind === 'revision' ? `prevIndex=${onlyIf.revision}` : `prevExist=${onlyIf.kind === 'present'}`
}

const escapeValue = (value: string): string => encodeURIComponent(toWellFormed(value))
const escapeKey = (key: Key): string => key.split('/').map(encodeURIComponent).join('/')

/** Whether the key does not exist: it was not found, or one of its ancestors is a value. */
const isNothingThere = ({ errorCode }: KeysError): boolean => errorCode === keyNotFound || errorCode === notADirectory

const conflict = (key: Key, found: KvEntry | undefined): Result<Revision, Conflict> =>
  err({ kind: 'conflict', key, found })

function revisionOf(node: V2Node, endpoint: string): Revision {
  if (node.modifiedIndex === 0) throw invalidResponseError(endpoint, 'a write at index 0')
  return toRevision(node.modifiedIndex)
}

function refused(answer: KeysError, endpoint: string): KvError {
  // An access filter refuses with the same code, and gives its own reason as the cause.
  const lacksCredentials = answer.errorCode === unauthorized && answer.cause === 'Insufficient credentials'
  const hint = lacksCredentials ? 'check user, password and the rights of the user' : undefined
  return v2ErrorToKvError(endpoint, answer, hint)
}

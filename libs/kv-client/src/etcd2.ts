/**
 * Implements `Kv` with etcd's v2 API. Reads use `quorum=true`, so they are linearizable.
 * @see docs/rules/etcd-v2.md §1
 */
import {
  type Conflict,
  checkKey,
  checkPrefix,
  checkSignal,
  checkWatch,
  compareKeys,
  type DeleteOptions,
  type Key,
  type Kv,
  type KvEntry,
  KvError,
  type KvEvent,
  type KvSnapshot,
  type Precondition,
  type PutOptions,
  parseDeleteOptions,
  parsePutOptions,
  type Revision,
  toRevision,
  toWellFormed,
} from '@cluster/kv'
import { type Clock, err, ok, type Random, type Result } from '@cluster/prelude'
import { entriesOf, entryOf } from './etcd2-codec.ts'
import { type Connection, type EndpointResponse, exchange, invalidAnswer, refusedBy } from './exchange.ts'
import { createRefreshCheck } from './refresh-support.ts'
import type { KeysResponse, V2Node } from './v2-response.ts'
import { watchLoop } from './watch-loop.ts'

export type Etcd2Options = {
  readonly connection: Connection
  readonly clock: Clock
  readonly random: Random
  /** The namespace of all keys; `/` for the whole store. */
  readonly root: Key
  readonly probeMs: number
}

/** etcd rejects a form body above 10 MiB. */
const formSizeBytesMax = 10 * 1024 * 1024

/** Creates a `Kv` on a v2 connection. */
export function createEtcd2Kv({ connection, clock, random, root, probeMs }: Etcd2Options): Kv {
  const canRefresh = createRefreshCheck(connection)
  let clusterId: string | undefined
  const onWire = (key: Key): Key => (root === '/' ? key : key === '/' ? root : root + key)
  const fromWire = (key: Key): Key => (root === '/' ? key : key === root ? '/' : key.slice(root.length))
  const pathOf = (key: Key): string => `/v2/keys${escapeKey(onWire(key))}`

  const ask = async (
    method: 'GET' | 'PUT' | 'DELETE',
    target: string,
    signal: AbortSignal | undefined,
    fields?: Fields,
  ): Promise<EndpointResponse> => {
    const form = fields === undefined ? {} : { form: renderForm(fields) }
    const answered = await exchange(connection, { method, target, signal, ...form })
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
    return node === undefined || node.isDirectory ? undefined : entryOf(node, fromWire)
  }

  /**
   * etcd ignores an empty `prevValue`, so compare the revision instead. Fails with the current entry if that is not
   * empty.
   */
  const revisionIfEmpty = async (
    key: Key,
    signal: AbortSignal | undefined,
  ): Promise<Result<Precondition, KvEntry | undefined>> => {
    const node = await read(key, signal)
    if (node?.isDirectory === true) throw namesDirectory(key)
    const entry = node === undefined ? undefined : entryOf(node, fromWire)
    return entry?.value === '' ? ok({ kind: 'revision', revision: entry.revision }) : err(entry)
  }

  const put = async (key: Key, value: string, options: PutOptions): Promise<Result<Revision, Conflict>> => {
    const { onlyIf, ttlSeconds, isRefresh, signal } = options
    if (onlyIf?.kind === 'revision' && onlyIf.revision === 0) return conflict(key, await readEntry(key, signal))
    if (onlyIf?.kind === 'value' && onlyIf.value === '') {
      const compared = await revisionIfEmpty(key, signal)
      if (!compared.ok) return conflict(key, compared.error)
      return put(key, value, { ...options, onlyIf: compared.value })
    }
    const ttl: Fields = ttlSeconds === undefined ? [] : [['ttl', String(ttlSeconds)]]
    const what: Fields =
      isRefresh === true && (await canRefresh(signal)) ? [['refresh', 'true']] : [['value', toWellFormed(value)]]
    const fields: Fields = [...what, ...ttl, ...conditionFields(onlyIf)]
    const { answer, endpoint } = await ask('PUT', pathOf(key), signal, fields)
    if (answer.kind === 'done') {
      // etcd accepts an update of a directory with an empty value, and changes only its TTL.
      if (answer.node.isDirectory) throw namesDirectory(key)
      return ok(revisionOf(answer.node, endpoint))
    }
    return failedPut(key, answer, endpoint, fromWire)
  }

  const remove = async (key: Key, options: DeleteOptions): Promise<Result<Revision, Conflict>> => {
    const { onlyIf, signal } = options
    // These preconditions cannot hold for an existing key, so the delete always conflicts.
    if (onlyIf?.kind === 'absent' || (onlyIf?.kind === 'revision' && onlyIf.revision === 0)) {
      return conflict(key, await readEntry(key, signal))
    }
    if (onlyIf?.kind === 'value' && onlyIf.value === '') {
      const node = await read(key, signal)
      const entry = node === undefined || node.isDirectory ? undefined : entryOf(node, fromWire)
      if (entry?.value !== '') return conflict(key, entry)
      return remove(key, { ...options, onlyIf: { kind: 'revision', revision: entry.revision } })
    }
    const query = renderFields(onlyIf?.kind === 'present' ? [] : conditionFields(onlyIf))
    const { answer, endpoint } = await ask('DELETE', query === '' ? pathOf(key) : `${pathOf(key)}?${query}`, signal)
    if (answer.kind === 'done') return ok(revisionOf(answer.node, endpoint))
    // Error 101: the comparison failed. Error 102: the key is a directory, not an entry.
    if (isNothingThere(answer) || answer.errorCode === 101 || answer.errorCode === 102) return conflict(key, undefined)
    throw refused(answer, endpoint)
  }

  const removeTree = async (prefix: Key, signal: AbortSignal | undefined): Promise<Revision> => {
    const { answer, endpoint } = await ask('DELETE', `${pathOf(prefix)}?recursive=true`, signal)
    if (answer.kind === 'done') return revisionOf(answer.node, endpoint)
    if (isNothingThere(answer)) return toRevision(answer.index)
    throw refused(answer, endpoint)
  }

  return {
    range: async (prefix, signal): Promise<KvSnapshot> => {
      checkPrefix(prefix)
      checkSignal(signal)
      const { answer, endpoint } = await ask('GET', `${pathOf(prefix)}?recursive=true&quorum=true`, signal)
      if (answer.kind === 'refused' && !isNothingThere(answer)) throw refused(answer, endpoint)
      const entries = answer.kind === 'done' ? entriesOf(answer.node, fromWire) : []
      const sorted = [...entries].sort((left, right) => compareKeys(left.key, right.key))
      return { revision: toRevision(answer.index), entries: sorted }
    },
    get: async (key, signal) => {
      checkKey(key)
      checkSignal(signal)
      return readEntry(key, signal)
    },
    put: async (key, value, options) => put(key, value, parsePutOptions(key, value, options)),
    delete: async (key, options) => remove(key, parseDeleteOptions(key, options)),
    deletePrefix: async (prefix, signal) => {
      checkPrefix(prefix)
      checkSignal(signal)
      if (prefix !== '/' || root !== '/') return removeTree(prefix, signal)
      // etcd cannot delete its root, so delete each child.
      const { answer, endpoint } = await ask('GET', `${pathOf('/')}?quorum=true`, signal)
      if (answer.kind === 'refused') throw refused(answer, endpoint)
      let revision = toRevision(answer.index)
      for (const { key } of answer.node.nodes) revision = await removeTree(key, signal)
      return revision
    },
    watch: async function* (prefix, after, signal) {
      checkWatch(prefix, after, signal)
      const options = {
        connection,
        clock,
        random,
        path: pathOf(prefix),
        prefix: onWire(prefix),
        after,
        probeMs,
        signal,
      }
      try {
        for await (const events of watchLoop({ ...options, clusterId })) {
          yield events.map((event): KvEvent => ({ ...event, key: fromWire(event.key) }))
        }
      } catch (error) {
        if (!signal.aborted) throw error
      }
    },
  }
}

type Fields = readonly (readonly [name: string, value: string])[]

const renderFields = (fields: Fields): string =>
  fields.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&')

function renderForm(fields: Fields): string {
  const form = renderFields(fields)
  if (form.length > formSizeBytesMax) {
    throw new KvError(
      'kv/refused',
      `the value is ${form.length} bytes long when encoded, etcd takes ${formSizeBytesMax}`,
      {
        hint: 'store less in one key',
      },
    )
  }
  return form
}

function conditionFields(onlyIf: Precondition | undefined): Fields {
  switch (onlyIf?.kind) {
    case undefined:
      return []
    case 'absent':
      return [['prevExist', 'false']]
    case 'present':
      return [['prevExist', 'true']]
    case 'value':
      return [['prevValue', toWellFormed(onlyIf.value)]]
    case 'revision':
      return [['prevIndex', String(onlyIf.revision)]]
    default:
      return onlyIf satisfies never
  }
}

const escapeKey = (key: Key): string =>
  key
    .split('/')
    .map((part) => encodeURIComponent(part))
    .join('/')

type Refused = KeysResponse & { readonly kind: 'refused' }

/** Error 100: key not found. Error 104: an ancestor is not a directory. In both cases the key does not exist. */
const isNothingThere = (answer: Refused): boolean => answer.errorCode === 100 || answer.errorCode === 104

const conflict = (key: Key, found: KvEntry | undefined): Result<Revision, Conflict> =>
  err({ kind: 'conflict', key, found })

/** Converts the etcd error of a put to a conflict, or throws it. */
function failedPut(
  key: Key,
  answer: Refused,
  endpoint: string,
  fromWire: (key: Key) => Key,
): Result<Revision, Conflict> {
  switch (answer.errorCode) {
    case 100:
    case 101:
    case 105:
      return conflict(key, undefined)
    case 102:
      throw namesDirectory(key)
    case 104:
      throw new KvError('kv/invalid-key', `key ${key} leads through the value ${fromWire(answer.cause)}`, {
        hint: 'choose another key, or remove that value',
      })
    default:
      throw refused(answer, endpoint)
  }
}

const namesDirectory = (key: Key): KvError =>
  new KvError('kv/invalid-key', `key ${key} names a directory`, { hint: 'choose another key, or remove the directory' })

function revisionOf(node: V2Node, endpoint: string): Revision {
  if (node.modifiedIndex === 0) throw invalidAnswer(endpoint, 'a write at index 0')
  return toRevision(node.modifiedIndex)
}

function refused(answer: Refused, endpoint: string): KvError {
  const hint = answer.errorCode === 110 ? 'check user, password and the rights of the user' : undefined
  return refusedBy(endpoint, answer, hint)
}

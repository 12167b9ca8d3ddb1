/**
 * Lets tests read and write the keys of a lab's store from the host, through etcd's v2 API or its v3 JSON gateway.
 * Deliberately not our own client, so that a scenario does not check the code with itself.
 */
import { LabError } from './errors.ts'
import { unixRequest } from './unix-http.ts'

export type StoredKey = {
  readonly key: string
  readonly value: string
  /** The remaining TTL in seconds; undefined if the key does not expire. */
  readonly ttl: number | undefined
}

export type StoreKeys = {
  /** The key itself and every key below it, by name; empty when there is none. */
  readonly list: (key: string) => Promise<readonly StoredKey[]>
  /** Puts a value under a key, whatever was there. */
  readonly put: (key: string, value: string, ttlSeconds?: number) => Promise<void>
  /** Deletes a key with all below it; nothing happens where there is none. */
  readonly remove: (key: string) => Promise<void>
  /** Discards the event history, by writing (v2) or compacting (v3), so that no watch can resume from before now. */
  readonly forgetHistory: () => Promise<void>
}

/** A client for the store at a unix socket. Its methods throw LabError `lab/command-failed` on an error response. */
export const openStoreKeys = (socket: string, api: 'v2' | 'v3'): StoreKeys =>
  api === 'v2' ? keysByV2(socket) : keysByV3(socket)

const byKey = (one: StoredKey, other: StoredKey): number => (one.key < other.key ? -1 : 1)

const refused = (what: string, status: number, text: string): LabError =>
  new LabError('lab/command-failed', `the store answered ${status} to ${what}: ${text.trim()}`)

function keysByV2(socket: string): StoreKeys {
  const ask = async (method: string, key: string, fields: Readonly<Record<string, string>>): Promise<unknown> => {
    const form = new URLSearchParams(fields).toString()
    const isPut = method === 'PUT'
    const { status, text } = await unixRequest(socket, {
      method,
      path: `/v2/keys${key.split('/').map(encodeURIComponent).join('/')}${isPut ? '' : `?${form}`}`,
      ...(isPut ? { body: form, type: 'application/x-www-form-urlencoded' } : {}),
    })
    if (status === 404 && !isPut) return undefined
    if (status >= 300) throw refused(`${method} ${key}`, status, text)
    return JSON.parse(text)
  }
  const put: StoreKeys['put'] = async (key, value, ttlSeconds) => {
    await ask('PUT', key, { value, ...(ttlSeconds === undefined ? {} : { ttl: String(ttlSeconds) }) })
  }
  return {
    list: async (key) =>
      flattenV2Node(field(await ask('GET', key, { recursive: 'true', quorum: 'true' }), 'node')).sort(byKey),
    put,
    remove: async (key) => {
      await ask('DELETE', key, { recursive: 'true' })
    },
    // The v2 history holds 1,000 events.
    forgetHistory: async () => {
      const lanes = Array.from({ length: 10 }, async (_, lane) => {
        for (let write = 0; write < 110; write += 1) await put(`/elsewhere/${lane}`, String(write))
      })
      await Promise.all(lanes)
    },
  }
}

const field = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null ? Object.entries(value).find(([one]) => one === name)?.[1] : undefined

/** The keys in a `node` of the v2 API. */
export function flattenV2Node(node: unknown): StoredKey[] {
  const nodes = field(node, 'nodes')
  if (Array.isArray(nodes)) return nodes.flatMap(flattenV2Node)
  const [key, value, ttl] = [field(node, 'key'), field(node, 'value'), field(node, 'ttl')]
  if (typeof key !== 'string' || typeof value !== 'string') return []
  return [{ key, value, ttl: typeof ttl === 'number' ? ttl : undefined }]
}

function keysByV3(socket: string): StoreKeys {
  const ask = async (path: string, request: object): Promise<unknown> => {
    const body = JSON.stringify(request)
    const { status, text } = await unixRequest(socket, { method: 'POST', path: `/v3/${path}`, body })
    if (status !== 200) throw refused(`${path} ${body.slice(0, 200)}`, status, text)
    return JSON.parse(text)
  }
  const encoded = (text: string): string => Buffer.from(text).toString('base64')
  const decoded = (text: unknown): string => Buffer.from(String(text ?? ''), 'base64').toString()
  /** The v3 range of all keys with the prefix `key/`. It ends at `key0`, because `0` follows `/` in ASCII. */
  const below = (key: string) => ({ key: encoded(`${key}/`), range_end: encoded(`${key}0`) })
  const inBoth = async (path: string, key: string): Promise<readonly unknown[]> =>
    Promise.all([ask(path, { key: encoded(key) }), ask(path, below(key))])
  const secondsLeft = async (lease: unknown): Promise<number | undefined> =>
    lease === undefined ? undefined : Number(field(await ask('lease/timetolive', { ID: lease }), 'TTL') ?? 0)
  return {
    list: async (key) => {
      const entries = (await inBoth('kv/range', key)).flatMap((answer) => {
        const found = field(answer, 'kvs')
        return Array.isArray(found) ? found : []
      })
      const read = entries.map(async (entry: unknown) => ({
        key: decoded(field(entry, 'key')),
        value: decoded(field(entry, 'value')),
        ttl: await secondsLeft(field(entry, 'lease')),
      }))
      return (await Promise.all(read)).sort(byKey)
    },
    put: async (key, value, ttlSeconds) => {
      const granted = ttlSeconds === undefined ? undefined : await ask('lease/grant', { TTL: ttlSeconds })
      const lease = granted === undefined ? {} : { lease: field(granted, 'ID') }
      await ask('kv/put', { key: encoded(key), value: encoded(value), ...lease })
    },
    remove: async (key) => {
      await inBoth('kv/deleterange', key)
    },
    forgetHistory: async () => {
      const { revision } = Object(field(await ask('kv/put', { key: encoded('/elsewhere') }), 'header'))
      await ask('kv/compaction', { revision, physical: true })
    },
  }
}

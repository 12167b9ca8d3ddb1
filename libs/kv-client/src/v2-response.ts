/**
 * Decodes and validates a response of the v2 keys API, for the `Kv` port and for `createV2Api`. The checks are written by
 * hand because every read of the store passes here, and because a tree may be too deep for recursion. Pure.
 *
 * @see docs/rules/etcd-v2.md §1.8 to §1.10, §2.4
 */
import { type HttpHeaders, headerOf } from '@cluster/http'
import { isBelow } from '@cluster/kv'
import { err, ok, type Result } from '@cluster/prelude'

/** A node of the v2 tree, as the server sends it. */
export type V2Node = {
  /** Empty for the root. */
  readonly key: string
  /** Absent for directories and in the node of a delete event. */
  readonly value?: string | undefined
  readonly isDirectory: boolean
  readonly nodes: readonly V2Node[]
  readonly createdIndex: number
  readonly modifiedIndex: number
  /** The expiry time, RFC 3339. */
  readonly expiration?: string | undefined
  /** etcd omits a TTL of 0, and counts below 0 until it deletes the key. */
  readonly ttlSeconds?: number | undefined
}

/** An event or an etcd error. `index` is the store's index at the time of the response. */
export type KeysResponse =
  | {
      readonly kind: 'done'
      readonly action: string
      readonly node: V2Node
      readonly previous: V2Node | undefined
      readonly index: number
    }
  | {
      readonly kind: 'refused'
      readonly errorCode: number
      readonly reason: string
      readonly cause: string
      readonly index: number
    }

/** Describes an invalid response: `node.key: expected text, found number`. */
export type InvalidResponse = { readonly found: string }

/**
 * Decodes a response. A 5xx without etcd's error JSON is invalid, too.
 *
 * @param defaultIndex used for each index that the response or a node lacks; without it, such a response is invalid
 */
export function decodeKeysResponse(
  status: number,
  headers: HttpHeaders,
  text: string,
  defaultIndex?: number,
): Result<KeysResponse, InvalidResponse> {
  const body = parseJson(text)
  if (!body.ok) return err({ found: `status ${status} with ${body.error}` })
  const answer = body.value
  if (!isObject(answer)) return err({ found: `status ${status} with ${kindOf(answer)} in place of an object` })
  try {
    if (status >= 200 && status < 300) {
      const index = indexHeader(headers) ?? defaultIndex
      if (index === undefined) return err({ found: 'an answer without a valid X-Etcd-Index' })
      const previous =
        answer['prevNode'] === undefined ? undefined : nodeOf(answer['prevNode'], 'prevNode', defaultIndex)
      return ok({
        kind: 'done',
        action: textAt(answer, 'action', ''),
        node: nodeOf(answer['node'], 'node', defaultIndex),
        previous,
        index,
      })
    }
    return ok({
      kind: 'refused',
      errorCode: wholeAt(answer, 'errorCode', ''),
      reason: textAt(answer, 'message', ''),
      cause: optionalTextAt(answer, 'cause', '') ?? '',
      index: wholeAt(answer, 'index', '', indexHeader(headers) ?? defaultIndex),
    })
  } catch (error) {
    if (error instanceof Mismatch) return err({ found: `status ${status} with ${error.message}` })
    throw error
  }
}

/** Parses the `X-Etcd-Index` header; `undefined` if it is absent or invalid. */
export function indexHeader(headers: HttpHeaders): number | undefined {
  const text = headerOf(headers, 'x-etcd-index')
  if (text === undefined || !/^\d{1,16}$/.test(text)) return undefined
  const index = Number(text)
  return Number.isSafeInteger(index) ? index : undefined
}

class Mismatch extends Error {}

type JsonObject = Readonly<Record<string, unknown>>

/** Decodes a node and its descendants. No recursion: any client of the store can create a very deep tree. */
function nodeOf(top: unknown, topPath: string, defaultIndex: number | undefined): V2Node {
  const tops: V2Node[] = []
  const open: Open[] = [{ value: top, path: topPath, below: undefined, into: tops }]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { value, path, below, into } = next
    if (!isObject(value)) throw new Mismatch(`${path}: expected an object, found ${kindOf(value)}`)
    const nodes: V2Node[] = []
    const node = plainNodeOf(value, path, nodes, defaultIndex)
    if (below !== undefined && !isBelow(below, node.key))
      throw new Mismatch(`${path}.key: expected one below its parent`)
    into.push(node)
    const children = optionalAt(value, 'nodes', path, 'a list', isList) ?? []
    // Push in reverse, so that the stack pops the children in order.
    for (let at = children.length - 1; at >= 0; at--)
      open.push({ value: children[at], path: `${path}.nodes[${at}]`, below: node.key || '/', into: nodes })
  }
  const [node] = tops
  if (node === undefined) throw new Mismatch(`${topPath} missing`)
  return node
}

type Open = {
  readonly value: unknown
  readonly path: string
  readonly below: string | undefined
  readonly into: V2Node[]
}

/** One node; `nodes` is filled later. */
function plainNodeOf(
  value: JsonObject,
  path: string,
  nodes: readonly V2Node[],
  defaultIndex: number | undefined,
): V2Node {
  const isDirectory = optionalAt(value, 'dir', path, 'a truth value', isBoolean) ?? false
  const key = optionalTextAt(value, 'key', path) ?? ''
  if (key !== '' && !key.startsWith('/'))
    throw new Mismatch(`${path}.key: expected a path, found ${JSON.stringify(key.slice(0, 100))}`)
  const modifiedIndex = wholeAt(value, 'modifiedIndex', path, key === '' || key === '/' ? 0 : defaultIndex)
  return {
    key,
    value: optionalTextAt(value, 'value', path),
    isDirectory,
    ttlSeconds: optionalAt(value, 'ttl', path, 'a whole number', isWhole),
    expiration: optionalTextAt(value, 'expiration', path),
    modifiedIndex,
    createdIndex: wholeAt(value, 'createdIndex', path, modifiedIndex),
    nodes,
  }
}

const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
const isText = (value: unknown): value is string => typeof value === 'string'
const isWhole = (value: unknown): value is number => Number.isSafeInteger(value)
const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean'
const isList = (value: unknown): value is readonly unknown[] => Array.isArray(value)

const kindOf = (value: unknown): string => (value === null ? 'null' : Array.isArray(value) ? 'a list' : typeof value)

function optionalAt<T>(
  object: JsonObject,
  name: string,
  path: string,
  expected: string,
  is: (value: unknown) => value is T,
): T | undefined {
  const value = object[name]
  if (value === undefined || is(value)) return value
  const at = path === '' ? name : `${path}.${name}`
  throw new Mismatch(`${at}: expected ${expected}, found ${kindOf(value)}`)
}

const optionalTextAt = (object: JsonObject, name: string, path: string): string | undefined =>
  optionalAt(object, name, path, 'text', isText)

const textAt = (object: JsonObject, name: string, path: string): string =>
  present(optionalTextAt(object, name, path), name, path)

function wholeAt(object: JsonObject, name: string, path: string, fallback?: number): number {
  const value = present(optionalAt(object, name, path, 'a whole number', isWhole) ?? fallback, name, path)
  if (value < 0)
    throw new Mismatch(`${path === '' ? name : `${path}.${name}`}: expected a number from 0 on, found ${value}`)
  return value
}

function present<T>(value: T | undefined, name: string, path: string): T {
  if (value === undefined) throw new Mismatch(`${path === '' ? name : `${path}.${name}`} missing`)
  return value
}

function parseJson(text: string): Result<unknown, string> {
  try {
    return ok(JSON.parse(text))
  } catch {
    return err(text === '' ? 'an empty body' : `what is not JSON: ${JSON.stringify(text.slice(0, 100))}`)
  }
}

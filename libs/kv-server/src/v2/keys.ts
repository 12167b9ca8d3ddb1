/**
 * The handler of `/v2/keys`: parses and authorizes a request, runs it on the store, and responds. This is the server's
 * hot path, so plain GET and PUT requests have fast paths.
 */

import { parseAuthorization } from '@cluster/auth/internal'
import type { Exchange } from '@cluster/http'
import type { ReadOptions, StorePath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import type { ProposalFailure, Timers } from '@cluster/replica/internal'
import { type ClientAccessFilter, createStoreReader, toAccessCheckRequest } from '../auth/gate.ts'
import { copySubstring } from '../buffer-latin1.ts'
import type { AuthorizationResult, Authorizer } from '../http/api-ports.ts'
import { respondMethodNotAllowed } from '../http/plain-answers.ts'
import { setCommand } from '../replica/commands.ts'
import type { Replica } from '../replica/replica.ts'
import { submitCommand } from '../replica/submit.ts'
import { type LeasedWriteResult, submitLeased } from '../replica/submit-leased.ts'
import { describeProposalFailure, type KeysRequestError, respondError } from './errors.ts'
import { createEventJsonCache } from './event-bodies.ts'
import { emptyKeysFormFields, parseFormFieldsInto, parseValueOnlyForm, readFormBody } from './form.ts'
import { type KeysMethod, type KeysRequest, parseKeysRequest } from './keys-request.ts'
import { createKeysResponder } from './keys-response.ts'
import { createChunkedResponder } from './sliced-answer.ts'
import { createWatchResponder, type WatchRequest } from './watch.ts'

export type KeysHandlerOptions = {
  readonly replica: Replica
  readonly authorizer: Authorizer
  readonly gate?: ClientAccessFilter | undefined
  readonly timers: Timers
  readonly events: KeysMetricsHooks
}

/** The callbacks that count keys requests. */
export type KeysMetricsHooks = {
  /** Called for each valid and authorized request. A watch is counted when it begins. */
  readonly received: (method: KeysMethod) => void
  /** A proposal or quorum read has failed, and is answered with error 300. */
  readonly failed: (failure: ProposalFailure) => void
}

/** Answers requests below `/v2/keys`. `key` is the rest of the path: empty, or beginning with a slash. */
export type KeysHandler = (exchange: Exchange, key: ByteString, query: string) => void

const plainRead: KeysRequest = { kind: 'read', isRecursive: false, isSorted: false }

const endsWithSlash = (key: ByteString): boolean => key.charCodeAt(key.length - 1) === 47

/** Converts the path after `/v2/keys` to a store path. The input is already clean, except for a trailing slash. */
const storePathOf = (key: ByteString): StorePath => (endsWithSlash(key) ? `/1${key.slice(0, -1)}` : `/1${key}`)

export function createKeysHandler({ replica, authorizer, gate, timers, events }: KeysHandlerOptions): KeysHandler {
  const bodies = createEventJsonCache(() => replica.clockOffsetMs())
  const answers = createKeysResponder(replica, bodies, createChunkedResponder(timers))
  const watches = createWatchResponder({ replica, answers, bodies, timers })

  const refuse = (exchange: Exchange, { code, cause }: Omit<KeysRequestError, 'kind'>): void =>
    respondError(exchange, answers.errorHeadStart, code, cause, 0)

  const settle = (
    exchange: Exchange,
    settled: LeasedWriteResult,
    path: StorePath,
    { command }: ProposeRequest,
  ): void => {
    watches.relieve()
    if (settled.kind === 'renewed') {
      answers.renewed(exchange, settled.modifiedIndex)
      return
    }
    if (settled.kind === 'failed') {
      events.failed(settled.failure)
      refuse(exchange, { code: 300, cause: describeProposalFailure(settled.failure) })
      return
    }
    // The response is rendered before any later command is applied, so it shows the state at this log index.
    answers.outcome(exchange, path, settled, () => {
      if (command.kind === 'get') read(exchange, path, command)
    })
  }

  const read = (exchange: Exchange, path: StorePath, options: ReadOptions): void => {
    const outcome = replica.store.read(path, options)
    const { appliedIndex: index, appliedTerm: term } = replica
    answers.outcome(exchange, path, { outcome, index, term }, () => read(exchange, path, options))
  }

  const watch = (exchange: Exchange, key: ByteString, path: StorePath, request: WatchRequest): void => {
    // Rebuild the key from `path`: `key` is a slice of the request headers, which a long watch would keep in memory.
    const held = key === '/' || (request.isRecursive && endsWithSlash(key)) ? `${path.slice(2)}/` : path.slice(2)
    const access = { kind: 'key', key: held, isWrite: false, isRecursive: request.isRecursive } as const
    watches.begin(exchange, path, request, authorizer.holdRights(exchange, access))
  }

  /**
   * Whether a request for `/a/` also needs permission for `/a`. As in etcd, `/a/` means the keys below `/a`, so a
   * permission for `/a/*` is normally enough. But a PUT, a non-recursive watch, and any request while `/a` is a file
   * access `/a` itself.
   */
  const usesKeyItself = (key: ByteString, path: StorePath, method: KeysMethod, request: KeysRequest): boolean => {
    if (!endsWithSlash(key) || key === '/' || !authorizer.isEnabled) return false
    if (method === 'PUT' || (request.kind === 'watch' && !request.isRecursive)) return true
    return method !== 'POST' && replica.store.valueOf(path) !== undefined
  }

  const mayUse = (exchange: Exchange, path: StorePath, isWrite: boolean): boolean =>
    authorizer.holdRights(exchange, { kind: 'key', key: path.slice(2), isWrite, isRecursive: false })()

  /** The request to perform, which the access filter may have given another value, or its refusal. */
  const passGate = (exchange: Exchange, path: StorePath, request: KeysRequest): KeysRequest => {
    const check = gate?.(exchange)
    if (check === undefined || request.kind === 'refused') return request
    if (authorizer.isEnabled && parseAuthorization(exchange.header('authorization')).kind === 'basic') return request
    const command = request.kind === 'propose' ? request.command : undefined
    const checked = toAccessCheckRequest(replica.store, path, command, replica.nowMs())
    const verdict = check(checked, createStoreReader(replica.store))
    if (typeof verdict === 'string') return { kind: 'refused', code: 110, cause: verdict }
    // A stale refresh was allowed only as a read, so it must not reach the log.
    if (checked.kind === 'read' && command?.kind === 'compare-and-swap')
      return { kind: 'refused', code: 101, cause: `[${command.compare.index} is not the index of the key]` }
    if (verdict === undefined || request.kind !== 'propose' || !('value' in request.command)) return request
    if ('isRefresh' in request.command && request.command.isRefresh) return request
    return { ...request, command: { ...request.command, value: verdict.value } }
  }

  const perform = (
    exchange: Exchange,
    key: ByteString,
    path: StorePath,
    request: Exclude<KeysRequest, KeysRequestError>,
  ): void => {
    if (request.kind === 'read') read(exchange, path, request)
    else if (request.kind === 'watch') watch(exchange, key, path, request)
    else {
      const { command, leaseSeconds: ttlSeconds } = request
      const onSettled = (settled: LeasedWriteResult): void => settle(exchange, settled, path, request)
      if (ttlSeconds === undefined) submitCommand(replica, command, onSettled, exchange)
      else submitLeased(replica, { command, ttlSeconds }, onSettled, exchange)
    }
  }

  return (exchange, key, query) => {
    const { method } = exchange
    if (!isKeysMethod(method)) return respondMethodNotAllowed(exchange, 'HEAD,GET,PUT,POST,DELETE')
    const path = storePathOf(key)
    const request = passGate(exchange, path, requestOf(exchange, method, path, query, replica))
    if (request.kind === 'refused') return refuse(exchange, request)
    const isWrite = method !== 'GET' && method !== 'HEAD'
    authorizer.check(exchange, { kind: 'key', key, isWrite, isRecursive: request.isRecursive }, (asSent) => {
      const permission =
        asSent === 'allowed' && usesKeyItself(key, path, method, request) && !mayUse(exchange, path, isWrite)
          ? 'refused'
          : asSent
      if (permission !== 'allowed') return refuse(exchange, refusalOf(permission))
      events.received(method)
      perform(exchange, key, path, request)
    })
  }
}

const refusalOf = (permission: Exclude<AuthorizationResult, 'allowed'>): Pick<KeysRequestError, 'code' | 'cause'> =>
  permission === 'refused'
    ? { code: 110, cause: 'Insufficient credentials' }
    : { code: 300, cause: describeProposalFailure('too-many') }

type ProposeRequest = Extract<KeysRequest, { kind: 'propose' }>

/** Parses the query and the body of a request. `replica` gives the time from which a TTL counts. */
export function requestOf(
  exchange: Exchange,
  method: KeysMethod,
  path: StorePath,
  query: string,
  replica: Pick<Replica, 'nowMs' | 'clockOffsetMs'>,
): KeysRequest {
  const hasBody = method === 'PUT' || method === 'POST'
  if (query === '' && !hasBody && method !== 'DELETE') return plainRead
  const form = emptyKeysFormFields()
  if (hasBody) {
    const body = readFormBody(exchange)
    if (body.kind === 'refused') return { kind: 'refused', code: 210, cause: body.cause }
    if (body.kind === 'form') {
      const value = parseValueOnlyForm(body.text)
      if (value !== undefined && query === '' && method === 'PUT') {
        return { kind: 'propose', isRecursive: false, command: setCommand(path, value) }
      }
      if (value !== undefined) form.value = value
      else {
        // An error in the body takes precedence over any error in the query.
        const cause = parseFormFieldsInto(form, body.text)
        if (cause !== undefined) return { kind: 'refused', code: 210, cause }
      }
    }
  }
  const cause = query === '' ? undefined : parseFormFieldsInto(form, query)
  if (cause !== undefined) return { kind: 'refused', code: 210, cause }
  if (form.value !== undefined) form.value = copySubstring(form.value)
  return parseKeysRequest(method, path, form, { nowMs: replica.nowMs(), offsetMs: replica.clockOffsetMs() })
}

export const isKeysMethod = (method: string): method is KeysMethod =>
  method === 'GET' || method === 'PUT' || method === 'DELETE' || method === 'POST' || method === 'HEAD'

/**
 * Serves the keys of the v2 API from a store that has only v3, as etcd's own v2 emulation does. It has no directories of
 * their own, no in-order keys and no users, and several events may share an index. See docs/decisions/061-members-on-etcd.md.
 */

import { cleanGoPath } from '@cluster/go-text'
import type { Exchange, ExchangeHandler } from '@cluster/http'
import { byteStringOf, decodeUtf8ByteString, describeError, getOrCreate, type Logger } from '@cluster/prelude'
import type { ClientAccessFilter, StoreReader } from '../auth/gate.ts'
import { etcdVersion } from '../defaults.ts'
import { decodePath } from '../http/handler.ts'
import { respondBadRequest, respondJson, respondJsonError, respondNotFound } from '../http/plain-answers.ts'
import type { ListedMember } from '../member-states.ts'
import { type Client, createKeysHandler, type KeysOptions } from './keys.ts'

/** The options of `createV2Emulation`. */
export type V2EmulationOptions = KeysOptions & {
  /** The store with leases of its own. Each machine gets one, so that its keys expire when it alone falls silent. */
  readonly withOwnLeases: () => Client['kv']
  readonly gate: ClientAccessFilter
  /** The servers of this API, among which a client fails over. */
  readonly listMembers: () => readonly ListedMember[]
  /** The states of the members of the store itself, as JSON values. */
  readonly readUpstream: () => Promise<readonly unknown[]>
  readonly log: Logger
}

/** The handler of a client port. Serve it with TLS and client certificates. */
export function createV2Emulation(options: V2EmulationOptions): ExchangeHandler {
  const { cache, gate, listMembers, log } = options
  const keys = createKeysHandler(options)
  const leaseHolders = new Map<string, Client['kv']>()
  const reader: StoreReader = {
    valueAt(key) {
      const entry = cache.entryAt(decodeUtf8ByteString(key))
      return entry && byteStringOf(entry.value)
    },
    childrenAt: (key) => cache.childrenAt(decodeUtf8ByteString(key))?.map(byteStringOf),
    memberUrls: () => listMembers().flatMap(({ peerUrls }) => peerUrls),
  }

  function clientOf(exchange: Exchange): Client {
    const [{ peer }, check] = [exchange, gate(exchange)]
    const id = (peer.kind === 'tcp' && peer.certificate?.role?.holder) || ''
    return {
      id,
      kv: getOrCreate(leaseHolders, id, options.withOwnLeases),
      check: (request) => check?.(request, reader),
    }
  }

  const routes = new Map<string, () => unknown>([
    ['/version', () => ({ etcdserver: etcdVersion, etcdcluster: etcdVersion })],
    ['/health', () => ({ health: String(cache.revision() !== undefined) })],
    [
      '/v2/members',
      () => ({
        members: listMembers().map(({ id, name, peerUrls, clientUrls }) => ({
          id,
          name,
          peerURLs: peerUrls,
          clientURLs: clientUrls,
        })),
      }),
    ],
    [
      '/status',
      () =>
        options.readUpstream().then(
          (upstream) => ({ appliedIndex: 0, problems: [], upstream }),
          (error: unknown) => ({ appliedIndex: 0, problems: [describeError(error).join(': ')], stall: 'no-leader' }),
        ),
    ],
  ])

  async function serve(exchange: Exchange): Promise<void> {
    const { method, target } = exchange
    const mark = target.includes('?') ? target.indexOf('?') : target.length
    const path = decodePath(target.slice(0, mark))
    if (path === undefined || cleanGoPath(path) !== path) return respondBadRequest(exchange)
    const client = clientOf(exchange)
    if (/^\/v2\/keys(?:\/|$)/.test(path)) return await keys(exchange, client, path.slice(8), target.slice(mark + 1))
    const refusal = client.check({ kind: 'route', method, path })
    if (typeof refusal === 'string') return respondJsonError(exchange, 401, refusal)
    const route = method === 'GET' ? routes.get(path) : undefined
    if (route === undefined) return respondNotFound(exchange)
    respondJson(exchange, 200, byteStringOf(JSON.stringify(await route())))
  }

  return (exchange) =>
    void serve(exchange).catch((error: unknown) => {
      log.error('request failed', { reason: describeError(error).join('; ') })
      exchange.respond(500, '', '')
    })
}

/** The join endpoint: a machine presents a token, has its ports checked, and gets a certificate. */

import { rateLimitKeyForAddress } from '@cluster/auth/internal'
import { type Handler, type HttpResponse, jsonResponse, probeTcpPort, readJson, textResponse } from '@cluster/http'
import { joinPem } from '@cluster/pki/internal'
import { type Clock, describeError, isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import type { TrustAuditEntry } from './audit.ts'
import type { ClusterAuthority } from './cluster-authority.ts'
import type { EtcdCredentials } from './etcd-access.ts'
import {
  checkPath,
  checkRequestSchema,
  type JoinCheck,
  type JoinMember,
  type JoinPreview,
  type JoinResponse,
  joinPath,
  joinRequestSchema,
  keyRefusedStatus,
  previewPath,
} from './join-protocol.ts'
import { tokenIdIn } from './token.ts'

/** The options of `createJoinHandler`. */
export type JoinHandlerOptions = {
  readonly authority: Pick<
    ClusterAuthority,
    'admit' | 'previewAdmission' | 'verifyToken' | 'revocationLists' | 'caHistory'
  >
  /** The current members, which a joining machine learns about. */
  readonly listMembers: () => Promise<readonly JoinMember[]>
  /** Whether the cluster is moving to this store. Default: no. */
  readonly isMigrating?: (() => Promise<boolean>) | undefined
  /** Present if the store is in an etcd. */
  readonly etcd?:
    | { readonly servers: readonly string[]; readonly readCredentials: () => Promise<EtcdCredentials> }
    | undefined
  readonly clock: Pick<Clock, 'nowMs'>
  /** Receives the attempts to join, both admitted and refused. */
  readonly audit?: ((entry: TrustAuditEntry) => void) | undefined
}

type Call = {
  readonly json: unknown
  readonly address: string
  readonly record: (user: string, status: number, rule: string) => void
}

/**
 * The most requests in progress, from one address and in all. They wait in line for the store, also after their clients
 * have gone, so the listener's limits on connections and memory do not cover them.
 */
const openLimits = { perAddressMax: 32, totalMax: 512 } as const

const routes = new Map([
  [joinPath, admit],
  [checkPath, check],
  [previewPath, preview],
])

/**
 * The HTTP handler for `POST /join`, `/join/check` and `/join/preview`. Serve it over TLS without client authentication,
 * with the CA in the server's chain.
 */
export function createJoinHandler(options: JoinHandlerOptions): Handler {
  const open = new Set<{ readonly source: string }>()
  const isFullFor = (source: string): boolean =>
    open.size >= openLimits.totalMax ||
    [...open].filter((one) => one.source === source).length >= openLimits.perAddressMax
  return async ({ method, path, peer, body }) => {
    const answer = routes.get(path)
    if (method !== 'POST' || answer === undefined || peer.kind !== 'tcp')
      return textResponse(404, 'machines join here, by "fleetctl cluster join"')
    // The certificate is for the source address of the connection, so a machine cannot claim another machine's address.
    const address = peer.address.replace(/^::ffff:/, '')
    const record: Call['record'] = (user, status, rule) =>
      options.audit?.({ user, address, method, path, status, rule })
    const call = { json: await readJson(body, { sizeBytesMax: 16 * 1024 }), address, record }
    const slot = { source: rateLimitKeyForAddress(address) }
    if (isFullFor(slot.source)) return textResponse(429, 'too many requests to join at once\npaste the line again')
    open.add(slot)
    try {
      return await answer(options, call)
    } catch (error) {
      if (!isClusterError(error)) throw error
      const lines = describeError(error)
      if (!/^(pki\/|trust\/(key-)?refused)/.test(error.code)) return textResponse(503, lines.join('\n'))
      const status = error.code === 'trust/key-refused' ? keyRefusedStatus : 403
      record('stranger', status, lines[0] ?? '')
      return textResponse(status, lines.join('\n'))
    } finally {
      open.delete(slot)
    }
  }
}

async function check(options: JoinHandlerOptions, { json, address }: Call): Promise<HttpResponse> {
  const { authority, listMembers, clock } = options
  const parsed = v.safeParse(checkRequestSchema, json)
  if (!parsed.success) return textResponse(400, 'expected a secret and at most three ports')
  const { secret, ports } = parsed.output
  const probe = async (port: number) => {
    const reason = await probeTcpPort(address, port)
    return reason === undefined ? [] : [{ port, reason }]
  }
  const probed = (await authority.verifyToken(secret)) === 'member' ? ports : []
  const [blocked, members] = await Promise.all([Promise.all(probed.map(probe)), listMembers()])
  const response: JoinCheck = {
    address,
    blocked: blocked.flat(),
    members: [...members],
    nowMs: clock.nowMs(),
    isMigrating: await options.isMigrating?.(),
    caHistory: [...(await authority.caHistory())],
  }
  return jsonResponse(200, response)
}

const badRequest = (): HttpResponse => textResponse(400, 'the ID of a machine has 32 hex digits')

async function preview({ authority, listMembers, etcd }: JoinHandlerOptions, { json, address }: Call) {
  const parsed = v.safeParse(joinRequestSchema, json)
  if (!parsed.success) return badRequest()
  const machine = await authority.previewAdmission({ ...parsed.output, secret: parsed.output.secret, address })
  const response: JoinPreview = {
    machine,
    address,
    members: [...(await listMembers())],
    etcdServers: etcd && [...etcd.servers],
  }
  return jsonResponse(200, response)
}

async function admit({ authority, listMembers, etcd }: JoinHandlerOptions, { json, address, record }: Call) {
  const parsed = v.safeParse(joinRequestSchema, json)
  if (!parsed.success) return badRequest()
  const { secret } = parsed.output
  // Not by the role that it gets: a certificate request is no secret, and can be sent again by anyone who has seen it.
  const hasMemberToken =
    etcd !== undefined && secret !== undefined && (await authority.verifyToken(secret)) === 'member'
  const { machine, role, certificate, authorities } = await authority.admit({ ...parsed.output, secret, address })
  record(
    `machine ${machine}`,
    200,
    `${secret === undefined ? 'its own key' : `token ${tokenIdIn(secret)}`}, as ${role}`,
  )
  const response: JoinResponse = {
    machine,
    certificate: certificate.pem,
    authorities: joinPem(authorities),
    revoked: joinPem(await authority.revocationLists()),
    address,
    members: [...(await listMembers())],
    etcdServers: etcd && [...etcd.servers],
    etcdCredentials: hasMemberToken ? await etcd.readCredentials() : undefined,
    caHistory: [...(await authority.caHistory())],
  }
  return jsonResponse(200, response)
}

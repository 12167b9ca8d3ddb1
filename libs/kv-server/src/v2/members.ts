/**
 * `/v2/members`: the list, the leader, and changes (docs/rules/etcd-v2.md §3.1). The replica checks each change;
 * this file translates its refusals into etcd's answers.
 */
import { escapeGoJson } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import { type ByteString, byteStringOf, err, type Result } from '@cluster/prelude'
import {
  type ChangeRefusalReason,
  MemberChangeError,
  type MembershipChange,
  type MembershipChangeOptions,
} from '@cluster/replica/internal'
import type { Authorizer, RouteHandler } from '../http/api-ports.ts'
import { respondMethodNotAllowed, respondNoPermission } from '../http/plain-answers.ts'
import { readBodyText } from '../http/request-body.ts'
import {
  addMemberReadsToStats,
  deriveMemberId,
  parseMemberId,
  readMember,
  readMembers,
  renderMember,
} from '../membership.ts'
import type { Replica } from '../replica/replica.ts'
import { decodePeerUrls } from './peer-urls.ts'

const prefix = '/v2/members'

export type MembersHandlerOptions = {
  readonly replica: Replica
  readonly authorizer: Authorizer
  /** Called with the cause of each 500 answer. */
  readonly onFailure?: (error: unknown) => void
}

type Answer = { readonly status: number; readonly message: ByteString }

/** Serves `/v2/members` and its subpaths. */
export function createMembersHandler(options: MembersHandlerOptions): RouteHandler {
  const { replica, authorizer, onFailure = () => {} } = options
  const { store } = replica

  const head = (type: string): string => `${type}X-Etcd-Cluster-Id: ${replica.status.clusterId}\r\n`
  const respondBody = (exchange: Exchange, body: ByteString, status = 200): void =>
    exchange.respond(status, head('Content-Type: application/json\r\n'), `${body}\n`)
  const respondAnswer = (exchange: Exchange, { status, message }: Answer): void =>
    exchange.respond(status, head('Content-Type: application/json\r\n'), `{"message":"${escapeGoJson(message)}"}`)

  const get = (exchange: Exchange, name: ByteString) => {
    if (name === '') return respondBody(exchange, `{"members":[${readMembers(store).map(renderMember).join()}]}`)
    if (name !== 'leader') return respondAnswer(exchange, { status: 404, message: 'Not found' })
    const { leaderId } = replica.status
    const leader = leaderId === undefined ? undefined : readMember(store, leaderId)
    if (leader === undefined) return respondAnswer(exchange, { status: 503, message: 'During election' })
    respondBody(exchange, renderMember(leader))
  }

  const add = (exchange: Exchange, query: string) => {
    const peerUrls = readPeerUrls(exchange)
    if (peerUrls === undefined) return
    if (!peerUrls.ok) return respondAnswer(exchange, peerUrls.error)
    const id = deriveMemberId(peerUrls.value, { clusterToken: '', addedSeconds: Math.floor(replica.nowMs() / 1000) })
    const added = { id, name: '', peerUrls: peerUrls.value, clientUrls: [] }
    // As in etcd, the member votes at once, unless the client asks for a learner, as kvctl and fleetctl do.
    const votesAtOnce = new URLSearchParams(query).get('learner') !== 'true'
    // etcd then needs the second member for every write: tools/vectors/sets/etcd-v2/zz-quorum-lost.json.
    const isForced = votesAtOnce && readMembers(store).length === 1
    change(exchange, { kind: 'add', id, peerUrls: peerUrls.value, votesAtOnce }, { isForced }, () =>
      respondBody(exchange, renderMember(added), 201),
    )
  }

  const update = (exchange: Exchange, id: string) => {
    const peerUrls = readPeerUrls(exchange)
    if (peerUrls === undefined) return
    if (peerUrls.ok) change(exchange, { kind: 'update', id, peerUrls: peerUrls.value })
    else respondAnswer(exchange, peerUrls.error)
  }

  const change = (
    exchange: Exchange,
    requested: MembershipChange,
    changeOptions: MembershipChangeOptions = {},
    respond = () => exchange.respond(204, head(''), ''),
  ): void => {
    addMemberReadsToStats(store)
    replica.changeMembers(requested, { ...changeOptions, caller: exchange }).then(respond, (error: unknown) => {
      if (error instanceof MemberChangeError) return respondAnswer(exchange, refusals[error.reason](requested, error))
      onFailure(error)
      respondAnswer(exchange, internalError)
    })
  }

  const serve = (exchange: Exchange, path: ByteString, query: string) => {
    const name = path.slice(prefix.length).replace(/^\//, '')
    if (exchange.method === 'GET') return get(exchange, name)
    if (exchange.method === 'POST') return add(exchange, query)
    if (name === '') return exchange.respond(405, head(plainError), 'Method Not Allowed\n')
    const id = parseMemberId(name)
    if (id === undefined) return respondAnswer(exchange, noSuchMember(name))
    if (exchange.method === 'PUT') return update(exchange, id)
    change(exchange, { kind: 'remove', id }, { isForced: new URLSearchParams(query).get('force') === 'true' })
  }

  return (exchange, path, query) => {
    if (!methods.includes(exchange.method)) return respondMethodNotAllowed(exchange, methods.join())
    // Reading the members needs no permission.
    if (exchange.method === 'GET') return serve(exchange, path, query)
    authorizer.check(exchange, { kind: 'root' }, (permission) => {
      if (permission === 'allowed') serve(exchange, path, query)
      else respondNoPermission(exchange, permission)
    })
  }
}

const methods = ['GET', 'POST', 'DELETE', 'PUT']
const plainError = 'Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n'
const internalError: Answer = { status: 500, message: 'Internal Server Error' }
const noSuchMember = (id: ByteString): Answer => ({ status: 404, message: `No such member: ${id}` })

const forceHint = 'to remove it anyway, use kvctl member remove --force, or ?force=true'
const learnerHint = 'or add it as a learner, with kvctl member add'

const refusals: Readonly<Record<ChangeRefusalReason, (change: MembershipChange, error: MemberChangeError) => Answer>> =
  {
    'id-removed': ({ kind, id }) =>
      kind === 'remove' ? { status: 410, message: `Member permanently removed: ${id}` } : internalError,
    'id-exists': () => ({ status: 409, message: 'etcdserver: ID exists' }),
    'id-unknown': ({ id }) => noSuchMember(id),
    'url-exists': () => ({ status: 409, message: 'etcdserver: peerURL exists' }),
    standalone: () => ({ status: 500, message: 'this server runs as one member: no member can be added' }),
    'last-voter': () => ({ status: 500, message: 'this server runs as one member: its last member cannot be removed' }),
    // The v2 API cannot promote.
    'not-learner': () => internalError,
    'learner-not-ready': () => internalError,
    'too-few-started': () => internalError,
    'too-few-answer': ({ kind }, { message, hint }) => ({
      status: 409,
      message: byteStringOf(`${message}; ${hint}; ${kind === 'add' ? learnerHint : forceHint}`),
    }),
  }

/** The peer URLs in the body, or the error to answer with. Undefined if the request has been answered already. */
function readPeerUrls(exchange: Exchange): Result<readonly ByteString[], Answer> | undefined {
  const type = exchange.header('content-type') ?? ''
  if (type !== 'application/json') {
    return err({ status: 415, message: `Bad Content-Type ${type}, accept application/json` })
  }
  const text = readBodyText(exchange)
  if (text === undefined) return undefined
  const urls = decodePeerUrls(text)
  return urls.ok ? urls : err({ status: 400, message: urls.error })
}

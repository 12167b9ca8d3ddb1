/**
 * `/v2/members`: the list, the leader, and changes (docs/rules/etcd-v2.md §3.1). A server without a peer port refuses what
 * needs another member, and says so.
 */
import { escapeGoJson } from '@cluster/go-text'
import type { Exchange } from '@cluster/http'
import { type ByteString, byteStringOf, err, isClusterError, type Result } from '@cluster/prelude'
import type { ApiPart, Authorizer } from '../http/api-ports.ts'
import { respondMethodNotAllowed, respondNoPermission } from '../http/plain-answers.ts'
import { bodyText } from '../http/request-body.ts'
import {
  countMembershipReads,
  isRemovedMember,
  type Member,
  memberIdOf,
  parseMemberId,
  readMember,
  readMembers,
  renderMember,
  updateMemberCommand,
} from '../membership.ts'
import { commit } from '../replica/commit.ts'
import type { Replica } from '../replica/replica.ts'
import { decodePeerUrls } from './peer-urls.ts'

const prefix = '/v2/members'

export type MembersOptions = {
  readonly replica: Replica
  readonly authorizer: Authorizer
  /** Whether this server listens for peers. Without a peer port, it cannot have other members. */
  readonly hasPeerPort?: boolean | undefined
  /** Refuses a change that would leave fewer started members than a quorum (docs/rules/etcd-v2.md §5.2). */
  readonly isStrict?: boolean | undefined
  /** Called with the cause of each 500 answer. */
  readonly onFailure?: (error: unknown) => void
}

type Answer = { readonly status: number; readonly message: ByteString }

/** Serves `/v2/members` and its subpaths. */
export function createMembersPart({
  replica,
  authorizer,
  hasPeerPort = false,
  isStrict = false,
  onFailure = () => {},
}: MembersOptions): ApiPart {
  const { store } = replica

  const head = (type: string): string => `${type}X-Etcd-Cluster-Id: ${replica.status.clusterId}\r\n`
  const respondBody = (exchange: Exchange, body: ByteString): void =>
    exchange.respond(200, head('Content-Type: application/json\r\n'), `${body}\n`)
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
    const id = memberIdOf(peerUrls.value, { clusterToken: '', addedSeconds: Math.floor(replica.nowMs() / 1000) })
    const refusal = refusalToAdd(id, peerUrls.value)
    if (refusal !== undefined) return respondAnswer(exchange, refusal)
    const added = { id, name: '', peerUrls: peerUrls.value, clientUrls: [] }
    // As in etcd, the member votes at once, unless the client asks for a learner, as kvctl and fleetctl do.
    const votesAtOnce = new URLSearchParams(query).get('learner') !== 'true'
    replica.changeMembers({ kind: 'add', id, peerUrls: peerUrls.value, votesAtOnce }).then(
      () => exchange.respond(201, head('Content-Type: application/json\r\n'), `${renderMember(added)}\n`),
      (error: unknown) => fail(exchange, error),
    )
  }

  const fail = (exchange: Exchange, error: unknown) => {
    if (isClusterError(error, 'replica/invalid-member')) return respondAnswer(exchange, peerUrlExists)
    if (isClusterError(error, 'replica/quorum-at-risk'))
      return respondAnswer(exchange, { status: 409, message: byteStringOf(`${error.message}; ${error.hint}`) })
    onFailure(error)
    respondAnswer(exchange, internalError)
  }

  const refusalToAdd = (id: string, peerUrls: readonly ByteString[]): Answer | undefined => {
    countMembershipReads(store)
    if (isRemovedMember(store, id)) return internalError
    if (readMember(store, id) !== undefined) return { status: 409, message: 'etcdserver: ID exists' }
    if (isPeerUrlTaken(peerUrls, undefined)) return peerUrlExists
    const members = readMembers(store)
    if (isStrict && members.length > 1 && !isMajority(members.filter(hasStarted).length, members.length + 1)) {
      return internalError
    }
    if (hasPeerPort) return undefined
    return { status: 500, message: 'this server runs as one member: no member can be added' }
  }

  const isPeerUrlTaken = (peerUrls: readonly ByteString[], exceptId: string | undefined): boolean =>
    readMembers(store).some((member) => member.id !== exceptId && member.peerUrls.some((url) => peerUrls.includes(url)))

  const update = (exchange: Exchange, id: string) => {
    const peerUrls = readPeerUrls(exchange)
    if (peerUrls === undefined) return
    const refusal = peerUrls.ok ? refusalToUpdate(id, peerUrls.value) : peerUrls.error
    if (refusal !== undefined) return respondAnswer(exchange, refusal)
    commit(replica, updateMemberCommand(id, peerUrls.ok ? peerUrls.value : [])).then(
      (outcome) => {
        if (outcome.kind !== 'refused') exchange.respond(204, head(''), '')
        else respondAnswer(exchange, noSuchMember(id))
      },
      (error: unknown) => fail(exchange, error),
    )
  }

  const refusalToUpdate = (id: string, peerUrls: readonly ByteString[]): Answer | undefined => {
    countMembershipReads(store)
    if (isRemovedMember(store, id)) return internalError
    if (readMember(store, id) === undefined) return noSuchMember(id)
    return isPeerUrlTaken(peerUrls, id) ? peerUrlExists : undefined
  }

  const remove = (exchange: Exchange, id: string, query: string) => {
    const refusal = refusalToRemove(id)
    if (refusal !== undefined) return respondAnswer(exchange, refusal)
    const isForced = new URLSearchParams(query).get('force') === 'true'
    replica.changeMembers({ kind: 'remove', id }, { isForced }).then(
      () => exchange.respond(204, head(''), ''),
      (error: unknown) => fail(exchange, error),
    )
  }

  const refusalToRemove = (id: string): Answer | undefined => {
    countMembershipReads(store)
    if (isRemovedMember(store, id)) return { status: 410, message: `Member permanently removed: ${id}` }
    if (readMember(store, id) === undefined) return noSuchMember(id)
    const others = readMembers(store).filter((member) => member.id !== id)
    if (isStrict && others.length > 0 && !isMajority(others.filter(hasStarted).length, others.length)) {
      return internalError
    }
    if (replica.members.length > 1) return undefined
    return { status: 500, message: 'this server runs as one member: its last member cannot be removed' }
  }

  const serve = (exchange: Exchange, path: ByteString, query: string) => {
    const name = path.slice(prefix.length).replace(/^\//, '')
    if (exchange.method === 'GET') return get(exchange, name)
    if (exchange.method === 'POST') return add(exchange, query)
    if (name === '') return exchange.respond(405, head(plainError), 'Method Not Allowed\n')
    const id = parseMemberId(name)
    if (id === undefined) return respondAnswer(exchange, noSuchMember(name))
    if (exchange.method === 'PUT') return update(exchange, id)
    remove(exchange, id, query)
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

const hasStarted = ({ name }: Member): boolean => name !== ''
const isMajority = (count: number, of: number): boolean => count > of / 2

const methods = ['GET', 'POST', 'DELETE', 'PUT']
const plainError = 'Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n'
const internalError: Answer = { status: 500, message: 'Internal Server Error' }
const peerUrlExists: Answer = { status: 409, message: 'etcdserver: peerURL exists' }
const noSuchMember = (id: ByteString): Answer => ({ status: 404, message: `No such member: ${id}` })

/** The peer URLs in the body, or the error to answer with. Undefined if the request has been answered already. */
function readPeerUrls(exchange: Exchange): Result<readonly ByteString[], Answer> | undefined {
  const type = exchange.header('content-type') ?? ''
  if (type !== 'application/json') {
    return err({ status: 415, message: `Bad Content-Type ${type}, accept application/json` })
  }
  const text = bodyText(exchange)
  if (text === undefined) return undefined
  const urls = decodePeerUrls(text)
  return urls.ok ? urls : err({ status: 400, message: urls.error })
}

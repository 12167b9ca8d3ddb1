/**
 * `/v2/auth/…`: chooses what serves a path, checks rights, and answers (docs/rules/etcd-v2.md §4.2, §4.3). Order of
 * checks: path, method, rights, the rest.
 */
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'
import type { PasswordHasher } from '../auth/passwords.ts'
import { type AuthRecords, countAuthReadsInStats } from '../auth/records.ts'
import type { Authorizer, RouteHandler } from '../http/api-ports.ts'
import {
  respondJsonError,
  respondMethodNotAllowed,
  respondNoPermission,
  respondNotFound,
} from '../http/plain-answers.ts'
import { bodyText } from '../http/request-body.ts'
import { NotCommittedError } from '../replica/commit.ts'
import type { Replica } from '../replica/replica.ts'
import { type AuthApiResponse, httpErrorResponse, internalErrorResponse } from './auth-answer.ts'
import type { AuthContext, AuthRequest } from './auth-context.ts'
import { serveEnable } from './auth-enable.ts'
import { listRoles, serveRole } from './auth-roles.ts'
import { listUsers, serveUser } from './auth-users.ts'
import { describeProposalFailure } from './errors.ts'

export type AuthHandlerOptions = {
  readonly replica: Replica
  readonly authorizer: Authorizer
  readonly records: AuthRecords
  readonly hasher: PasswordHasher
  /** Called with the cause of each 500 answer. */
  readonly onFailure?: (error: unknown) => void
}

/** Serves `/v2/auth/enable`, `/v2/auth/users…` and `/v2/auth/roles…`; 404 for other paths. */
export function createAuthHandler(options: AuthHandlerOptions): RouteHandler {
  const { replica, authorizer, records, hasher, onFailure = () => {} } = options
  const context: AuthContext = { replica, records, counted: countAuthReadsInStats(records, replica.store), hasher }
  const inTurn = createTurns()

  const run = (exchange: Exchange, resource: Resource, query: string): void => {
    const body = bodyText(exchange)
    if (body === undefined) return
    const request = { method: exchange.method, query, body }
    const answered =
      request.method === 'GET' ? resource.serve(context, request) : inTurn(() => resource.serve(context, request))
    void answered
      .catch((error: unknown) => {
        onFailure(error)
        return answerToFailure(error)
      })
      .then(({ status, body: answerBody }) => {
        const clusterId = `X-Etcd-Cluster-Id: ${replica.status.clusterId}\r\n`
        exchange.respond(status, `Content-Type: application/json\r\n${clusterId}`, answerBody)
      })
  }

  return (exchange, path, query) => {
    const resource = resourceOf(path)
    if (resource === undefined) return respondNotFound(exchange)
    if (resource === 'invalid') return respondJsonError(exchange, 400, 'Invalid path')
    if (!resource.methods.includes(exchange.method)) {
      return respondMethodNotAllowed(exchange, resource.methods.join())
    }
    if (resource.isOpenToRead && exchange.method === 'GET') return run(exchange, resource, query)
    authorizer.check(exchange, { kind: 'root' }, (permission) => {
      if (permission === 'allowed') run(exchange, resource, query)
      else respondNoPermission(exchange, permission)
    })
  }
}

/** A full disk gets its own message, which etcd 2.3 lacks. All other failures are answered as in etcd. */
const answerToFailure = (error: unknown): AuthApiResponse =>
  error instanceof NotCommittedError && error.failure === 'no-space'
    ? httpErrorResponse(500, describeProposalFailure(error.failure))
    : internalErrorResponse

type Resource = {
  readonly methods: readonly string[]
  /** GET needs no permission. */
  readonly isOpenToRead: boolean
  readonly serve: (context: AuthContext, request: AuthRequest) => Promise<AuthApiResponse>
}

function resourceOf(path: ByteString): Resource | 'invalid' | undefined {
  const methods = ['GET', 'PUT', 'DELETE']
  if (path === '/v2/auth/enable') return { methods, isOpenToRead: true, serve: serveEnable }
  // The trailing slash does not count.
  const [, collection, name] = /^\/v2\/auth\/(users|roles)(?:\/(.*?)\/?)?$/s.exec(path) ?? []
  if (collection === undefined) return undefined
  const isUsers = collection === 'users'
  if (name === undefined || name === '') {
    return { methods: ['GET'], isOpenToRead: false, serve: isUsers ? listUsers : listRoles }
  }
  if (name.includes('/')) return 'invalid'
  const serve = isUsers ? serveUser : serveRole
  return { methods, isOpenToRead: false, serve: (context, request) => serve(context, request, name) }
}

/** Serializes changes, because two concurrent read-modify-writes could undo each other's grants. */
function createTurns(): <Value>(task: () => Promise<Value>) => Promise<Value> {
  let last: Promise<unknown> = Promise.resolve()
  return (task) => {
    const turn = last.then(task, task)
    last = turn.catch(() => {})
    return turn
  }
}

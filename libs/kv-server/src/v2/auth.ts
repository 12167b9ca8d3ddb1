/**
 * Routes and authorizes the requests below `/v2/auth/` (docs/rules/etcd-v2.md §4.2, §4.3). Checks the path first, then
 * the method, then permissions, and the body last.
 */
import type { ByteString } from '@cluster/prelude'
import { createSerialQueue } from '@cluster/prelude'
import type { PasswordHasher } from '../auth/passwords.ts'
import type { AuthRecords } from '../auth/records.ts'
import type { Authorizer, RouteHandler } from '../http/api-ports.ts'
import {
  respondJsonError,
  respondMethodNotAllowed,
  respondNoPermission,
  respondNotFound,
} from '../http/plain-answers.ts'
import { readBodyText } from '../http/request-body.ts'
import { NotCommittedError } from '../replica/commit.ts'
import type { Replica } from '../replica/replica.ts'
import { type AuthApiResponse, httpErrorResponse, internalErrorResponse } from './auth-answer.ts'
import { type AuthResource, createAuthHandlerDeps } from './auth-context.ts'
import { authEnableResource } from './auth-enable.ts'
import { roleListResource, roleResource } from './auth-roles.ts'
import { userListResource, userResource } from './auth-users.ts'
import { describeProposalFailure } from './errors.ts'

export type AuthHandlerOptions = {
  readonly replica: Replica
  readonly authorizer: Authorizer
  readonly records: AuthRecords
  readonly hasher: PasswordHasher
  /** Called with the cause of each 500 answer. */
  readonly onFailure?: (error: unknown) => void
}

/** A client that has half-closed its connection looks gone, but is still served if its request has not waited long. */
const halfCloseGraceMs = 200

/** Serves `/v2/auth/enable`, `/v2/auth/users…` and `/v2/auth/roles…`; 404 for other paths. */
export function createAuthHandler(options: AuthHandlerOptions): RouteHandler {
  const { replica, authorizer, records, hasher, onFailure = () => {} } = options
  // Two concurrent read-modify-writes could undo each other's grants.
  const enqueue = createSerialQueue()

  return (exchange, path, query) => {
    const { method } = exchange
    const { resource, name = '' } = routeOf(path)
    if (resource === undefined) return respondNotFound(exchange)
    if (name.includes('/')) return respondJsonError(exchange, 400, 'Invalid path')
    const serve = Object.hasOwn(resource, method) ? resource[method] : undefined
    if (serve === undefined) return respondMethodNotAllowed(exchange, Object.keys(resource).join())

    const run = (): void => {
      const body = readBodyText(exchange)
      if (body === undefined) return
      const queuedMs = replica.nowMs()
      const answer = async () => {
        if (exchange.isGone && replica.nowMs() - queuedMs > halfCloseGraceMs)
          throw new NotCommittedError('a request', 'aborted')
        return serve(createAuthHandlerDeps(replica, records, hasher, exchange), { name, query, body })
      }
      void (method === 'GET' ? answer() : enqueue(answer))
        .catch((error: unknown) => {
          onFailure(error)
          return answerToFailure(error)
        })
        .then(({ status, body: answerBody }) => {
          const clusterId = `X-Etcd-Cluster-Id: ${replica.status.clusterId}\r\n`
          exchange.respond(status, `Content-Type: application/json\r\n${clusterId}`, answerBody)
        })
    }
    // Reading the auth flag needs no permission.
    if (resource === authEnableResource && method === 'GET') return run()
    authorizer.check(exchange, { kind: 'root' }, (permission) => {
      if (permission === 'allowed') run()
      else respondNoPermission(exchange, permission)
    })
  }
}

/** A full disk gets its own message, which etcd 2.3 lacks. All other failures are answered as in etcd. */
const answerToFailure = (error: unknown): AuthApiResponse =>
  error instanceof NotCommittedError && error.failure === 'no-space'
    ? httpErrorResponse(500, describeProposalFailure(error.failure))
    : internalErrorResponse

function routeOf(path: ByteString): { readonly resource?: AuthResource; readonly name?: ByteString } {
  if (path === '/v2/auth/enable') return { resource: authEnableResource }
  // The trailing slash does not count.
  const [, collection, name = ''] = /^\/v2\/auth\/(users|roles)(?:\/(.*?)\/?)?$/s.exec(path) ?? []
  if (collection === 'users') return { resource: name === '' ? userListResource : userResource, name }
  if (collection === 'roles') return { resource: name === '' ? roleListResource : roleResource, name }
  return {}
}

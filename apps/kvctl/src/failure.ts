/**
 * Prints errors with etcdctl's messages and exit codes. `@cluster/kv-client` has already classified them; this file
 * only chooses the text.
 *
 * @see docs/rules/etcd-v2.md §7.1, §7.2
 */

import { existsSync } from 'node:fs'
import { printError } from '@cluster/cli'
import { statusText } from '@cluster/http'
import { isV2ApiError, localStoreDirectory, type V2ApiError, type V2EndpointFailure } from '@cluster/kv-client/internal'
import { ClusterError, type ClusterErrorOptions, describeError, isClusterError } from '@cluster/prelude'
import { match } from 'ts-pattern'
import { exitCode, type SystemAdapters } from './command.ts'
import { errnoTexts } from './file-errors.ts'
import { defaultEndpoints } from './flags.ts'

type KvctlErrorCode =
  /** The command has failed, for example on an invalid endpoint or an unreadable file; the message says why. */
  | 'kvctl/failed'
  /** An argument is missing or invalid. As in etcdctl, the message begins with `Error:`. */
  | 'kvctl/bad-argument'
  /** The program that a v3 `watch` runs has failed. */
  | 'kvctl/program-failed'
  /** `make-mirror` was interrupted, and could not bring the destination up to date. */
  | 'kvctl/incomplete'

/** An error that ends a command. Its message is printed, and `exit` becomes the exit code. */
export class KvctlError extends ClusterError<KvctlErrorCode> {
  override readonly name = 'KvctlError'
  readonly exit: number

  constructor(code: KvctlErrorCode, message: string, { exit = 1, hint }: ClusterErrorOptions & { exit?: number } = {}) {
    super(code, message, { hint })
    this.exit = exit
  }
}

/** An argument that is missing or wrong: `Error:  key required`, exit 1. */
export const badArgumentError = (message: string): KvctlError => new KvctlError('kvctl/bad-argument', message)

/** A failure whose message is printed unchanged, with exit code 1. */
export const kvctlError = (message: string, hint?: string): KvctlError =>
  new KvctlError('kvctl/failed', message, { hint })

/** The server's error response, if `error` is one; `undefined` for any other error. */
export const asServerErrorResponse = (error: unknown) =>
  isV2ApiError(error) && error.failure.kind === 'refused' ? error.failure.refusal : undefined

type Told = Pick<SystemAdapters, 'io' | 'program'>

/** Prints a command's error and returns the exit code, which is 4 for errors from the store or the connection. */
export function printFailure(told: Told, error: unknown, storeExit: number = exitCode.serverError): number {
  const { io } = told
  if (error instanceof KvctlError) {
    const prefix = error.code === 'kvctl/bad-argument' ? 'Error:  ' : ''
    io.stderr.write(`${prefix}${error.message}\n${error.hint === undefined ? '' : `${error.hint}\n`}`)
    return error.exit
  }
  if (!isV2ApiError(error)) return printError(io, error)
  io.stderr.write(`Error:  ${describeFailure(error)}\n`)
  if (error.failure.kind === 'unavailable' && error.failure.attempts.length > 0) {
    const lines = error.failure.attempts.map((attempt, turn) => `error #${turn}: ${describeAttempt(attempt)}\n`)
    io.stderr.write(lines.join('') + (told.program === 'kvctl' ? '' : '\n'))
  }
  printRemedy(told, error)
  return storeExit
}

/** Prints an error as the member, user and role commands do: the bare message, with exit code 1. */
export function printBareErrorMessage(told: Told, error: unknown): number {
  if (!isV2ApiError(error)) return printFailure(told, error)
  told.io.stderr.write(`${describeFailure(error)}\n`)
  printRemedy(told, error)
  return exitCode.badArgument
}

/** Prints a hint on how to fix the error, but under the name `etcdctl` only for errors that etcdctl cannot have. */
function printRemedy({ io, program }: Told, { failure, message }: V2ApiError): void {
  const local = failure.kind === 'unavailable' ? localStoreRemedy(failure.attempts) : undefined
  if (local !== undefined) return void io.stderr.write(`${local}\n`)
  if (program !== 'kvctl') return
  const remedy = match(failure)
    .with(
      { kind: 'unavailable' },
      ({ attempts }) =>
        attempts.map(tlsRemedy).find((one) => one !== undefined) ??
        'check that the store runs there, or set another address with --endpoints or ETCDCTL_ENDPOINTS',
    )
    .with({ kind: 'refused', refusal: { kind: 'keys' } }, ({ refusal }) => remedies.get(refusal.errorCode))
    .with({ kind: 'refused' }, ({ refusal }) => rootRemedy(refusal.message ?? message))
    .with({ kind: 'other' }, () => rootRemedy(message))
    .exhaustive()
  if (remedy !== undefined) io.stderr.write(`${remedy}\n`)
}

/** The hint for a server that belongs to another user, or for a user who may not use the socket of the local store. */
function localStoreRemedy(attempts: readonly V2EndpointFailure[]): string | undefined {
  for (const attempt of attempts) {
    if (attempt.kind === 'unreachable' && isClusterError(attempt.error, 'http/permission-denied'))
      return attempt.error.hint
  }
  // Only a user who may enter a directory finds its entry ".".
  const isClosed = existsSync(localStoreDirectory) && !existsSync(`${localStoreDirectory}/.`)
  if (!isClosed || attempts.map(({ endpoint }) => endpoint).join() !== defaultEndpoints) return undefined
  return 'the store of this machine is open to root and the group fleet: use sudo, or "adduser NAME fleet" and log in again'
}

/** The hint of a TLS error or a reset HTTPS connection; both usually mean a certificate problem. */
function tlsRemedy(attempt: V2EndpointFailure): string | undefined {
  if (attempt.kind !== 'unreachable' || !attempt.endpoint.startsWith('https:')) return undefined
  const { error } = attempt
  const isTls = isClusterError(error, 'http/tls') || isClusterError(error, 'http/connection-reset')
  return isTls ? error.hint : undefined
}

const rootRemedy = (message: string): string | undefined =>
  /no root user/i.test(message) ? 'add one: kvctl user add root' : undefined

/** Hints for the user, by etcd error code. */
const remedies: ReadonlyMap<number, string> = new Map([
  [102, 'it is a directory: list it with "kvctl ls", remove it with "kvctl rm --recursive"'],
  [108, 'remove it with everything in it: "kvctl rm --recursive"'],
  [110, 'log in with --username NAME'],
])

/** Describes a failure in one line, without the details of each endpoint. */
export function describeFailure({ code, failure, message }: V2ApiError): string {
  if (failure.kind !== 'refused') return etcdctlMessages[code] ?? message
  const { refusal } = failure
  if (refusal.kind === 'keys') return `${refusal.errorCode}: ${refusal.message} (${refusal.cause}) [${refusal.index}]`
  return refusal.message ?? `unexpected status code ${refusal.status}`
}

const etcdctlMessages: Readonly<Partial<Record<V2ApiError['code'], string>>> = {
  'kv-client/aborted': 'context deadline exceeded',
  'kv-client/not-etcd': 'client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint.',
  'kv-client/no-published-endpoints': 'client: no endpoints available',
  'kv-client/unavailable': 'client: etcd cluster is unavailable or misconfigured',
}

/**
 * Whether no endpoint accepted a connection or answered in time. etcdctl exits with 2 if that happens while it syncs
 * the members.
 */
export const isConnectionFailure = (error: V2ApiError): boolean =>
  error.failure.kind === 'unavailable' &&
  error.failure.attempts.every(
    (attempt) => attempt.kind === 'unreachable' && connectionCodes.has(codeOf(attempt.error)),
  )

const connectionCodes: ReadonlySet<string> = new Set([
  'http/connection-refused',
  'http/no-such-socket',
  'http/name-not-found',
  'http/unreachable',
  'http/connect-timeout',
  'http/connection-reset',
  'http/timeout',
])

const codeOf = (error: unknown): string => (isClusterError(error) ? error.code : '')

/** Describes in one line why an endpoint did not answer. */
function describeAttempt(attempt: V2EndpointFailure): string {
  if (attempt.kind === 'unreachable') return describeUnreachable(attempt.endpoint, attempt.error)
  const { endpoint, status } = attempt
  if (status === 500 || status === 503) return `client: etcd member ${endpoint} has no leader`
  return `client: etcd member ${endpoint} returns server error [${statusText(status)}]`
}

/** Describes a connection failure with the operating system's error text. */
export function describeUnreachable(endpoint: string, error: unknown): string {
  if (endpoint.startsWith('unix:')) return describeError(error)[0] ?? endpoint
  const { host, hostname } = new URL(endpoint)
  const cause = systemCause(error)
  const errno = cause === undefined ? '' : String(cause.code)
  const place = typeof cause?.address === 'string' ? placeOf(cause.address, cause.port) : host
  switch (codeOf(error)) {
    case 'http/connection-refused':
    case 'http/unreachable':
      return `dial tcp ${place}: connect: ${errnoTexts[errno] ?? 'connection refused'}`
    case 'http/name-not-found':
      return `dial tcp: lookup ${hostname}: no such host`
    case 'http/connect-timeout':
      return `dial tcp ${place}: i/o timeout`
    case 'http/timeout':
      return `client: endpoint ${endpoint} exceeded header timeout`
    case 'http/connection-reset':
      return errno === 'ECONNRESET' ? `read tcp ${place}: read: connection reset by peer` : 'unexpected EOF'
    default: {
      const [first = 'unknown error', second] = describeError(error)
      return second === undefined ? first : `${first}: ${second}`
    }
  }
}

type SystemCause = { readonly code: unknown; readonly address?: unknown; readonly port?: unknown }

/** Finds the system error among the causes. If a name has several addresses, returns the first one's error. */
function systemCause(error: unknown): SystemCause | undefined {
  if (error instanceof AggregateError && error.errors.length > 0) return systemCause(error.errors[0])
  if (!(error instanceof Error)) return undefined
  if (isClusterError(error)) return systemCause(error.cause)
  return 'code' in error ? error : undefined
}

const placeOf = (address: string, port: unknown): string =>
  `${address.includes(':') ? `[${address}]` : address}${typeof port === 'number' ? `:${port}` : ''}`

/**
 * Sends v3 calls to a cluster, with authentication and failover. During a leader election it retries, so that a leader
 * change is a delay and not an outage.
 */

import { createGrpcClient, type GrpcClient, GrpcError, type GrpcStream, type Method } from '@cluster/grpc'
import type { ClientTls } from '@cluster/http'
import { KvError } from '@cluster/kv'
import { type Clock, isClusterError, type Logger, type Random } from '@cluster/prelude'
import type { Endpoint, Endpoints } from '../endpoints.ts'
import { allEndpointsFailed } from '../exchange.ts'
import { type Attempt, failOver } from '../failover.ts'
import { answerSizeBytesMax } from '../limits.ts'
import { type ClassifiedFailure, classifyFailure } from './classify-failure.ts'
import { authenticate, range } from './messages.ts'

export type MembersOptions = {
  readonly endpoints: Endpoints
  readonly socketPath?: string | undefined
  readonly tls: ClientTls | undefined
  readonly username: string | undefined
  readonly password: string
  readonly requestTimeoutMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

export type MemberCallOptions = {
  readonly signal?: AbortSignal | undefined
  /** The call may be retried on another member even if it may have been executed. */
  readonly isIdempotent: boolean
  /** See `CallOptions` of `@cluster/grpc`. */
  readonly endsAfterAnswer?: boolean | undefined
}

export type Members = AsyncDisposable & {
  /** @throws KvError `kv/unavailable`, `kv/timeout`, `kv/invalid-answer`, `kv/refused`, `kv/compacted`, `kv/aborted` */
  readonly call: <Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: MemberCallOptions,
  ) => Promise<Response>
  /** Opens a stream to one member. It throws `GrpcError`; see `classifyFailure`. */
  readonly open: <Request, Response>(
    endpoint: Endpoint,
    method: Method<Request, Response>,
    signal: AbortSignal,
  ) => Promise<GrpcStream<Request, Response>>
  /** Checks the health of one member. Throws as `call`, except that a rejection counts as healthy. */
  readonly check: (endpoint: Endpoint) => Promise<void>
  /** Discards the auth token, so that the next call authenticates again. */
  readonly logOut: () => void
  readonly addresses: () => readonly string[]
}

/** How long to wait for a new leader: etcd takes one to three seconds, a busy one longer. */
const electionMs = 10_000
const retryDelayMs = 200
/** etcd closes the connection if it is pinged more often than every 5 s. */
const keepAliveMs = 6000

export function createMembers(options: MembersOptions): Members {
  const { endpoints, tls, username, password, requestTimeoutMs, clock, random, log } = options
  const clients = new Map<Endpoint, GrpcClient>()
  let token: Promise<string | undefined> | undefined

  const clientOf = (endpoint: Endpoint): GrpcClient => {
    let client = clients.get(endpoint)
    if (client === undefined) {
      client = createGrpcClient({
        socketPath: options.socketPath,
        url: endpoint,
        tls,
        log,
        connectTimeoutMs: requestTimeoutMs,
        keepAliveMs,
        keepAliveTimeoutMs: requestTimeoutMs,
        messageSizeBytesMax: answerSizeBytesMax,
      })
      clients.set(endpoint, client)
    }
    return client
  }

  /** Returns an auth token; `undefined` if authentication is disabled. */
  const logIn = async (client: GrpcClient, name: string): Promise<string | undefined> => {
    try {
      return (await client.call(authenticate, { name, password }, { timeoutMs: logInTimeoutMs(requestTimeoutMs) }))
        .token
    } catch (error) {
      token = undefined
      if (error instanceof GrpcError && error.details.includes('authentication is not enabled')) return undefined
      throw error
    }
  }

  /** With `hasleader`, a member without a leader fails the call instead of blocking. */
  const metadataWith = (given: string | undefined) =>
    given === undefined ? { hasleader: 'true' } : { hasleader: 'true', token: given }
  const metadataFor = async (client: GrpcClient) => {
    if (username === undefined) return metadataWith(undefined)
    token ??= logIn(client, username)
    return metadataWith(await token)
  }

  const callOnce = async <Request, Response>(
    endpoint: Endpoint,
    method: Method<Request, Response>,
    request: Request,
    options: Pick<MemberCallOptions, 'signal' | 'endsAfterAnswer'> = {},
  ): Promise<Response> => {
    const client = clientOf(endpoint)
    const metadata = await metadataFor(client)
    const used = token
    try {
      return await client.call(method, request, { metadata, idleTimeoutMs: requestTimeoutMs, ...options })
    } catch (failure) {
      const isLoggedOut = failure instanceof GrpcError && classifyFailure(failure, endpoint).kind === 'log-in'
      // When concurrent calls are rejected, only the first discards the token, so the client authenticates once.
      if (isLoggedOut && token === used) token = undefined
      throw failure
    }
  }

  return {
    addresses: () => [...new Set([...clients.values()].flatMap((client) => client.address() ?? []))],
    logOut: () => {
      token = undefined
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all([...clients.values()].map((client) => client[Symbol.asyncDispose]()))
    },

    async call(method, request, { isIdempotent, ...options }) {
      const { signal } = options
      const startedMs = clock.monotonicMs()
      let hasLoggedIn = false
      const attempt = async (
        endpoint: Endpoint,
      ): Promise<Attempt<ReturnType<typeof method.decode>, ClassifiedFailure>> => {
        if (signal?.aborted === true) throw new KvError('kv/aborted', 'the caller gave up the request')
        try {
          return { kind: 'answered', value: await callOnce(endpoint, method, request, options) }
        } catch (thrown) {
          if (!(thrown instanceof GrpcError)) throw thrown
          const failure = classifyFailure(thrown, endpoint)
          const { error, kind } = failure
          if (kind === 'log-in' && username !== undefined && !hasLoggedIn) {
            hasLoggedIn = true
            return attempt(endpoint)
          }
          if (kind === 'final' || kind === 'log-in') throw error
          log.debug('endpoint failed', { endpoint, code: error.code, reason: error.message })
          return { kind: 'failed', failure, mayHaveExecuted: failure.mayHaveExecuted }
        }
      }
      for (;;) {
        const result = await failOver(endpoints, { isIdempotent }, attempt)
        if (result.ok) return result.value
        const { failures, ambiguous } = result.error
        if (ambiguous !== undefined) throw ambiguous.error
        // A timeout can also mean an election: followers forward to a dead leader until their election timeout.
        const isElecting = failures.some(
          ({ kind, error }) => kind === 'no-leader' || (error.code === 'kv/timeout' && endpoints.all.length > 1),
        )
        if (!isElecting || clock.monotonicMs() - startedMs > electionMs) {
          throw allEndpointsFailed(
            failures.map(({ error }) => error),
            endpoints.all,
            requestTimeoutMs,
          )
        }
        await clock.sleep(retryDelayMs * (0.5 + random.next() / 2), signal)
      }
    },

    async check(endpoint) {
      // Do not authenticate here: all calls would wait for a login at a member that may be down. An auth error proves
      // that the member is up.
      const metadata = metadataWith(await token?.catch(() => undefined))
      try {
        const request = { key: '/any', countOnly: true }
        await clientOf(endpoint).call(range, request, { metadata, idleTimeoutMs: requestTimeoutMs })
      } catch (failure) {
        const error = failure instanceof GrpcError ? classifyFailure(failure, endpoint).error : failure
        if (!isClusterError(error, 'kv/refused')) throw error
      }
    },

    async open(endpoint, method, signal) {
      const client = clientOf(endpoint)
      return client.open(method, { metadata: await metadataFor(client), signal })
    },
  }
}

/** Checking a password takes the server about 100 ms of CPU time, and much longer under load. */
const logInTimeoutMs = (requestTimeoutMs: number): number => Math.max(5000, requestTimeoutMs)

/**
 * Sends v3 calls to a cluster, with authentication and failover. During a leader election it retries, so that a leader
 * change is a delay and not an outage.
 */

import { etcdMethods, isEtcdError } from '@cluster/etcd-api'
import { createGrpcClient, type GrpcClient, GrpcError, type Metadata, type Method } from '@cluster/grpc'
import { abortedError, closedError } from '@cluster/kv/internal'
import { createHandle, getOrCreate, isClusterError } from '@cluster/prelude'
import type { EtcdClientState } from '../connect-options.ts'
import { type Endpoint, resolveEndpoint } from '../endpoints.ts'
import { allEndpointsFailedError, type EndpointAttempt, failOver } from '../failover.ts'
import { responseSizeBytesMax } from '../limits.ts'
import { type ClassifiedFailure, classifyFailure } from './classify-failure.ts'
import { encodeUtf8 } from './utf8.ts'

type MemberCallOptions = {
  readonly signal?: AbortSignal | undefined
  /** The call may be retried on another member even if it may have been executed. */
  readonly isIdempotent: boolean
  /** Half-close the gRPC stream only after the response has arrived; see `CallOptions` of `@cluster/grpc`. */
  readonly endsAfterAnswer?: boolean | undefined
}

/** How long to wait for a new leader: etcd takes one to three seconds, a busy one longer. */
const electionMs = 10_000
const retryDelayMs = 200
/** etcd closes the connection if it is pinged more often than every 5 s. */
const keepAliveMs = 6000

export type ClusterClient = ReturnType<typeof createClusterClient>

/** Creates the gRPC clients of a cluster's members on demand. `close` closes them all. */
export function createClusterClient(context: EtcdClientState) {
  const { endpoints, username, password, requestTimeoutMs, clock, random, log } = context
  const clients = new Map<Endpoint, GrpcClient>()
  let isClosed = false
  let token: Promise<string | undefined> | undefined

  const grpcOptions = {
    ...context,
    connectTimeoutMs: requestTimeoutMs,
    keepAliveMs,
    keepAliveTimeoutMs: requestTimeoutMs,
    messageSizeBytesMax: responseSizeBytesMax,
  }
  const clientOf = (endpoint: Endpoint): GrpcClient => {
    // A call that `close` has cut off would fail over, and its new connection would keep the process alive.
    if (isClosed) throw closedError()
    return getOrCreate(clients, endpoint, () => createGrpcClient({ ...grpcOptions, ...resolveEndpoint(endpoint) }))
  }

  /** Returns an auth token; `undefined` if authentication is disabled. */
  const logIn = async (client: GrpcClient, name: string): Promise<string | undefined> => {
    try {
      // Checking a password takes the server about 100 ms of CPU time, and much longer under load.
      const timeoutMs = Math.max(5000, requestTimeoutMs)
      return (await client.call(etcdMethods.authenticate, { name, password }, { timeoutMs })).token
    } catch (error) {
      token = undefined
      if (isEtcdError(error, 'authNotEnabled')) return undefined
      throw error
    }
  }

  const metadataFor = async (client: GrpcClient) => {
    if (username !== undefined) token ??= logIn(client, username)
    return metadataWith(await token)
  }

  return {
    addresses: () => [...new Set([...clients.values()].flatMap((client) => client.address() ?? []))],
    /** Discards the auth token, so that the next call authenticates again. */
    logOut: () => {
      token = undefined
    },
    ...createHandle(async () => {
      isClosed = true
      await Promise.all([...clients.values()].map((client) => client.close()))
    }),

    /** @throws KvError `kv/unavailable`, `kv/timeout`, `kv/invalid-answer`, `kv/refused`, `kv/compacted`, `kv/aborted` */
    async call<In, Out>(method: Method<In, Out>, request: In, { isIdempotent, ...options }: MemberCallOptions) {
      const { signal } = options
      const startedMs = clock.monotonicMs()
      let hasLoggedIn = false
      const attempt = async (endpoint: Endpoint): Promise<EndpointAttempt<Out, ClassifiedFailure>> => {
        if (signal?.aborted === true) throw abortedError()
        const client = clientOf(endpoint)
        let usedToken: typeof token
        try {
          const metadata = await metadataFor(client)
          usedToken = token
          const value = await client.call(method, request, { metadata, idleTimeoutMs: requestTimeoutMs, ...options })
          return { kind: 'answered', value }
        } catch (thrown) {
          if (!(thrown instanceof GrpcError)) throw thrown
          const failure = classifyFailure(thrown, endpoint)
          const { error, kind } = failure
          // When concurrent calls are rejected, only the first discards the token, so the client authenticates once.
          if (kind === 'log-in' && token === usedToken) token = undefined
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
        const errors = failures.map(({ error }) => error)
        if (!isElecting || clock.monotonicMs() - startedMs > electionMs) throw allEndpointsFailedError(errors, context)
        await clock.sleep(retryDelayMs * (0.5 + random.next() / 2), signal)
      }
    },

    /** Checks the health of one member. Throws as `call`, except that a rejection counts as healthy. */
    async check(endpoint: Endpoint) {
      // Do not authenticate here: all calls would wait for a login at a member that may be down. An auth error proves
      // that the member is up.
      const metadata = metadataWith(await token?.catch(() => undefined))
      try {
        const request = { key: encodeUtf8('/any'), countOnly: true }
        await clientOf(endpoint).call(etcdMethods.range, request, { metadata, idleTimeoutMs: requestTimeoutMs })
      } catch (failure) {
        const error = failure instanceof GrpcError ? classifyFailure(failure, endpoint).error : failure
        if (!isClusterError(error, 'kv/refused')) throw error
      }
    },

    /** Opens a stream to one member. It throws `GrpcError`; see `classifyFailure`. */
    async open<In, Out>(endpoint: Endpoint, method: Method<In, Out>, signal: AbortSignal) {
      const client = clientOf(endpoint)
      return client.open(method, { metadata: await metadataFor(client), signal })
    },
  }
}

/** The gRPC metadata of a call. With `hasleader`, an etcd member without a leader fails the call at once. */
const metadataWith = (token: string | undefined): Metadata =>
  token === undefined ? { hasleader: 'true' } : { hasleader: 'true', token }

/**
 * The v3 API as one table of handlers. gRPC, the JSON gateway and calls within the process all look their method up here,
 * so each of them passes the same checks. The server imports this file lazily, because it loads protobufjs.
 */
import { createEtcdApi, type EtcdApi, type EtcdMethodName, etcdError, etcdMethods } from '@cluster/etcd-api'
import {
  createGrpcServer,
  createLocalChannel,
  type Method,
  type MethodHandler,
  type ServerCall,
  type ServerStream,
  streamHandler,
} from '@cluster/grpc'
import type { Http2Acceptor } from '@cluster/http'
import type { RouteHandler } from '../http/api-ports.ts'
import { isManualLearner } from '../membership.ts'
import { type AccessControlOptions, createAccessControl } from './access.ts'
import { type AuthServiceOptions, createAuthService } from './auth.ts'
import { createCallMetrics } from './call-metrics.ts'
import { createCallQueue } from './call-queue.ts'
import { createClusterService } from './cluster.ts'
import { createConcurrencyService } from './concurrency.ts'
import { createV3Context, type Service, type V3Context, type V3Dependencies } from './context.ts'
import { createGateway } from './gateway.ts'
import { healthService } from './health.ts'
import { createJwtTokens } from './jwt-tokens.ts'
import { createKvService } from './kv.ts'
import { createLeaseService } from './lease.ts'
import { createMaintenanceService } from './maintenance.ts'
import { createOpenStreams, requiresLeader } from './open-streams.ts'
import { messageBytesMaxOf } from './settings.ts'
import { createTokens, type Tokens } from './tokens.ts'
import { createWatchService } from './watch.ts'

export type V3ApiOptions = Omit<V3Dependencies & AccessControlOptions & AuthServiceOptions, 'access' | 'tokens'>

export type V3Api = {
  /** The handler of a gRPC path, such as `/etcdserverpb.KV/Range`. */
  readonly findHandler: (path: string) => MethodHandler | undefined
  /** Serves gRPC on a connection of a listener. */
  readonly acceptHttp2: Http2Acceptor
  /** Serves the JSON gateway. */
  readonly gateway: RouteHandler
  /** Typed calls from this process. They fail once the server is closed. */
  readonly local: EtcdApi
  /** Adds the calls since the last flush to the meter. */
  readonly flushMetrics: () => void
}

/** Creates the handlers of all services. Open streams end when `closed` aborts. */
export function createV3Api(options: V3ApiOptions): V3Api {
  const { jwt, tokenTtlMs } = options.settings
  const nowMs = (): number => options.replica.nowMs()
  const tokens: Tokens =
    jwt === undefined ? createTokens(nowMs, tokenTtlMs) : createJwtTokens(nowMs, jwt, createCallQueue(options.timers))
  const context = createV3Context({ ...options, access: createAccessControl({ ...options, tokens }) })
  const findHandler: V3Api['findHandler'] = (path) => handlers.get(path)
  const services: Service = {
    ...createKvService(context),
    ...createWatchService(context),
    ...createLeaseService(context),
    ...createClusterService(context),
    ...createMaintenanceService(context),
    ...createAuthService(context, { ...options, tokens }),
    ...createConcurrencyService(context, findHandler),
    ...healthService,
  }
  const admit = createAdmission(context)
  const streams = createOpenStreams(context)
  const metrics = createCallMetrics(context)

  const bind = (name: EtcdMethodName, handle: UnaryHandler & StreamHandler): MethodHandler => {
    const method = etcdMethods[name] as Method<never, unknown, unknown, unknown>
    const { path, request, response } = method
    const check = admit(name)
    const counts = metrics.of(name)
    if (method.isStreaming)
      return streamHandler(method, async (stream) => {
        counts.start()
        try {
          if (tokens.prepare !== undefined) await tokens.prepare(stream)
          check(stream)
          await streams.run(stream, handle)
          counts.succeed()
        } catch (error) {
          counts.fail(error)
          throw error
        }
      })
    return {
      path,
      kind: 'unary',
      handle: async (bytes, call) => {
        const endTiming = counts.start()
        try {
          if (tokens.prepare !== undefined) await tokens.prepare(call)
          check(call)
          const reply = await handle(request.decode(bytes), call, bytes.length)
          counts.succeed()
          return reply instanceof Uint8Array ? reply : response.encode(reply)
        } catch (error) {
          counts.fail(error)
          throw error
        } finally {
          endTiming?.()
        }
      },
    }
  }
  // The cast is safe: `Service` pairs each name with a handler of that method's kind and messages.
  const rows = Object.entries(services) as [EtcdMethodName, UnaryHandler & StreamHandler][]
  const handlers = new Map(rows.map(([name, handle]) => [etcdMethods[name].path, bind(name, handle)]))
  const serving = { findHandler, messageSizeBytesMax: messageBytesMaxOf(context.settings), log: context.log }
  const localChannel = createLocalChannel((path) => {
    if (options.closed.aborted) throw etcdError('stopped')
    return findHandler(path)
  })
  return {
    findHandler,
    acceptHttp2: createGrpcServer({ ...serving, traffic: metrics.traffic }),
    gateway: createGateway(serving),
    local: createEtcdApi(localChannel),
    flushMetrics: metrics.flush,
  }
}

type UnaryHandler = (request: unknown, call: ServerCall, requestBytes: number) => unknown
type StreamHandler = (stream: ServerStream<unknown, unknown>) => Promise<void>

/** What a learner serves. As in etcd, clients try another member for the rest. */
const learnerMethods: readonly EtcdMethodName[] = [
  'range',
  'status',
  'snapshot',
  'memberList',
  'healthCheck',
  'healthWatch',
]

/** Returns the checks that come before a method's handler: access, the `hasleader` metadata, and the learner's limits. */
function createAdmission({ replica, authorize }: V3Context) {
  const { memberId } = replica.status
  // A learner that the leader promotes by itself serves everything, because it is one only for moments.
  let isLearner = isManualLearner(replica.store, memberId)
  return (name: EtcdMethodName) => {
    const request = { kind: 'method', name } as const
    return (call: ServerCall): void => {
      authorize(call, request)
      isLearner &&= !replica.status.voters.includes(memberId)
      if (isLearner && !learnerMethods.includes(name)) throw etcdError('notSupportedForLearner')
      if (requiresLeader(call) && replica.status.leaderId === undefined) throw etcdError('noLeader')
    }
  }
}

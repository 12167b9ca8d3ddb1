/**
 * The HTTP handler of the client port. It routes each request by path, and does the work that all routes share:
 * percent-decoding, redirects, OPTIONS and CORS headers (docs/rules/etcd-v2.md §1.1, §1.2, §3).
 */
import { cleanGoPath } from '@cluster/go-text'
import type { ExchangeHandler } from '@cluster/http'
import { type ByteString, type Meter, silentMeter } from '@cluster/prelude'
import { systemTimers, type Timers } from '@cluster/replica/internal'
import { type ClientAccessFilter, createStoreReader } from '../auth/gate.ts'
import { createDiscoveryTokenHandler } from '../discovery/new-token.ts'
import type { Replica } from '../replica/replica.ts'
import { createKeysHandler } from '../v2/keys.ts'
import { decodeEscapes, hasControlCharacter, isCleanUnescapedPath, respondRedirect } from '../v2/paths.ts'
import { createStatsHandlers } from '../v2/stats.ts'
import type { Authorizer, RouteHandler } from './api-ports.ts'
import { createClockResetHandler } from './clock-reset.ts'
import { createCors } from './cors.ts'
import { createHealthHandler } from './health.ts'
import { handleSetLogLevel, type LogLevel } from './local-log.ts'
import {
  createStatusHandler,
  type ExpvarProcessInfo,
  respondDebugVars,
  respondMachines,
  respondVersion,
} from './member-info.ts'
import { createApiMetrics, type MetricsText, respondMetrics } from './metrics.ts'
import { respondBadRequest, respondJsonError, respondMethodNotAllowed, respondNotFound } from './plain-answers.ts'
import { createProbeHandlers } from './probes.ts'

export type ClientApiHandlerOptions = {
  readonly replica: Replica
  readonly authorizer: Authorizer
  readonly gate?: ClientAccessFilter | undefined
  /** Default: true. */
  readonly servesV2?: boolean | undefined
  /** Serves `/v2/members` and its subpaths. */
  readonly members: RouteHandler
  /** Serves `/v2/auth/enable`, `/v2/auth/users`, `/v2/auth/roles` and what is below the last two. */
  readonly auth: RouteHandler
  /** Serves the paths below `/v3/` and `/v3beta/`. The v3 API checks access itself, and asks the gate. */
  readonly gateway?: RouteHandler | undefined
  /** Name of this member. */
  readonly name: ByteString
  /** Renders all metrics of the process. */
  readonly renderMetrics: () => Promise<MetricsText>
  /** Counts requests. Its metrics must be among those that `renderMetrics` shows. */
  readonly meter?: Meter | undefined
  /** Adds the states of all members to `/status?members`. */
  readonly readMemberStates?: (() => Promise<readonly unknown[]>) | undefined
  readonly setLogLevel: (level: LogLevel) => void
  readonly processFacts: ExpvarProcessInfo
  /** Allowed CORS origins; `*` allows all. */
  readonly corsOrigins?: readonly string[] | undefined
  /** Minutes by which local time is ahead of UTC; for the times in `/v2/stats/self`. */
  readonly utcOffsetMinutes?: (timeMs: number) => number
  /** How long `/health` waits for its no-op log entry to be applied. */
  readonly healthTimeoutMs?: number | undefined
  readonly timers?: Timers | undefined
}

/** Answers every request on the client port. */
export function createClientApiHandler(options: ClientApiHandlerOptions): ExchangeHandler {
  const { replica, authorizer, gate, members, auth, gateway, name, renderMetrics, setLogLevel, processFacts } = options
  const { utcOffsetMinutes = localUtcOffsetMinutes, timers = systemTimers } = options
  const metrics = createApiMetrics(options.meter ?? silentMeter)
  const keys = createKeysHandler({ replica, authorizer, gate, timers, events: metrics })
  const stats = createStatsHandlers({ replica, name, utcOffsetMinutes })
  const withOrigin = createCors(options.corsOrigins ?? [])

  const routes: ReadonlyMap<ByteString, RouteHandler> = new Map<ByteString, RouteHandler>([
    ['/version', allow(['GET'], (exchange) => respondVersion(exchange, replica))],
    ['/health', allow(['GET'], createHealthHandler(replica, timers, options))],
    ...createProbeHandlers(replica, timers, options.healthTimeoutMs).map(
      ([path, probe]) => [path, allow(['GET'], probe)] as const,
    ),
    ['/status', allow(['GET'], createStatusHandler(replica, options.readMemberStates))],
    ['/clock/reset', allow(['POST'], createClockResetHandler(replica, authorizer))],
    ['/new', createDiscoveryTokenHandler(replica, authorizer)],
    ['/v2/machines', allow(['GET', 'HEAD'], (exchange) => respondMachines(exchange, replica))],
    ['/v2/stats/self', allow(['GET'], stats.self)],
    ['/v2/stats/leader', allow(['GET'], stats.leader)],
    ['/v2/stats/store', allow(['GET'], stats.store)],
    ['/debug/vars', allow(['GET'], (exchange) => respondDebugVars(exchange, replica, processFacts))],
    ['/config/local/log', allow(['PUT'], (exchange) => handleSetLogLevel(exchange, setLogLevel))],
    [
      '/metrics',
      (exchange) => {
        metrics.flush()
        respondMetrics(exchange, renderMetrics)
      },
    ],
    ['/v2/members', members],
    ['/v2/auth/enable', auth],
    ['/v2/auth/users', auth],
    ['/v2/auth/roles', auth],
  ])

  const partOf = (path: ByteString): RouteHandler => {
    const part = routes.get(path)
    if (part !== undefined) return part
    if (path.startsWith('/v2/members/')) return members
    return path.startsWith('/v2/auth/users/') || path.startsWith('/v2/auth/roles/') ? auth : respondNotFound
  }

  const serve: RouteHandler = (exchange, path, query) => {
    if (options.servesV2 === false && path.startsWith('/v2/')) return respondNotFound(exchange)
    // Nearly all requests are for `/v2/keys`, so it is tested first. 47 is the slash.
    if (path.startsWith('/v2/keys') && (path.length === 8 || path.charCodeAt(8) === 47))
      return keys(exchange, path.slice(8), query)
    if (gateway !== undefined && /^\/v3(beta)?(\/|$)/.test(path))
      return path.includes('/', 1) ? gateway(exchange, path, query) : respondRedirect(exchange, `${path}/`, query)
    const refusal = gate?.(exchange)?.(
      { kind: 'route', method: exchange.method, path },
      createStoreReader(replica.store),
    )
    if (typeof refusal !== 'string') partOf(path)(exchange, path, query)
    else respondJsonError(exchange, 401, refusal)
  }

  return (asked) => {
    const { target } = asked
    const mark = target.indexOf('?')
    const sent = mark === -1 ? target : target.slice(0, mark)
    const query = mark === -1 ? '' : target.slice(mark + 1)
    const isPlain = isCleanUnescapedPath(sent)
    const path = isPlain ? sent : decodePath(sent)
    // etcd's HTTP server rejects malformed URLs before any handler runs, so they get no CORS or OPTIONS handling.
    if (path === undefined || (query !== '' && hasControlCharacter(query))) return respondBadRequest(asked)
    const exchange = withOrigin(asked)
    if (exchange.method === 'OPTIONS') return exchange.respond(200, '', '')
    const cleaned = isPlain ? path : cleanGoPath(path)
    if (cleaned === path) serve(exchange, path, query)
    else respondRedirect(exchange, cleaned, query)
  }
}

/** Restricts the client API to its metrics and probes, for `--listen-metrics-urls`. */
export const onlyMetricsAndProbes =
  (handler: ExchangeHandler): ExchangeHandler =>
  (exchange) =>
    /^\/(metrics|health|(livez|readyz)(\/\w+)?)(\?|$)/.test(exchange.target)
      ? handler(exchange)
      : respondNotFound(exchange)

/** Restricts a handler to these methods; all others are answered with 405. */
function allow(methods: readonly string[], serve: RouteHandler): RouteHandler {
  return (exchange, path, query) =>
    methods.includes(exchange.method) ? serve(exchange, path, query) : respondMethodNotAllowed(exchange, methods.join())
}

const localUtcOffsetMinutes = (timeMs: number): number => -new Date(timeMs).getTimezoneOffset()

/** The decoded path, or undefined if it is invalid. */
export function decodePath(sent: ByteString): ByteString | undefined {
  if (sent === '*') return sent
  if (!sent.startsWith('/') || hasControlCharacter(sent)) return undefined
  const path = decodeEscapes(sent, false)
  return typeof path === 'number' ? undefined : path
}

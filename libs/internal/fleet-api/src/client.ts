/**
 * The client of the fleet v1 API. Each route in `routes.ts` becomes a method;
 * this file only adds the few whose arguments or results differ from the route's.
 */

import type { Clock } from '@cluster/prelude'
import type { TargetState } from '@cluster/scheduler'
import { FleetApiError, wrongServerHint } from './errors.ts'
import type { ExecRequest } from './exec-session.ts'
import type { LogStreamQuery } from './log-routes.ts'
import type { LogStreamEvent } from './log-stream.ts'
import { putUnit, type UnitChange } from './put-unit.ts'
import type { Route, RouteInput, RouteResponseBody } from './route.ts'
import { createRouteCaller, type RouteCaller } from './route-caller.ts'
import { type Routes, routes } from './routes.ts'
import type { FleetCordon, FleetUnit, FleetUnitState, PutUnitResult } from './schema.ts'
import type { FleetTransport } from './transport.ts'
import type { FleetEvent, WatchOptions } from './watch.ts'

/** The last `lines` lines, later than `afterMs` (milliseconds since 1970), from the machine `machineId`. With `follow`, the reply waits for a line. */
export type FleetLogQuery = RouteInput<Routes['readLog']>

type NameArgument<Of> = Of extends { path: `${string}{name}${string}` } ? [name: string] : []

type InputArgument<Of> = Of extends { body: unknown }
  ? [body: RouteInput<Of>]
  : Of extends { hasRawBody: true }
    ? [query: RouteInput<Of>, bytes: Uint8Array<ArrayBuffer>]
    : Of extends { query: unknown }
      ? [query?: RouteInput<Of>]
      : []

type SuccessOf<Of> = Of extends { reply: string }
  ? string
  : Of extends { reply: unknown }
    ? [Of, RouteResponseBody<Of>] extends [{ isPaged: true }, { items: infer Items }]
      ? Items
      : RouteResponseBody<Of>
    : 'done'

type OutcomeOf<Of> = Of extends { outcomes: infer Outcomes } ? Outcomes[keyof Outcomes] : never

/** The arguments are `{name}` if the path has it, the query or body if the route has one, and a signal. */
type RouteMethods = {
  readonly [Name in keyof Routes]: (
    ...args: [...NameArgument<Routes[Name]>, ...InputArgument<Routes[Name]>, signal?: AbortSignal]
  ) => Promise<SuccessOf<Routes[Name]> | OutcomeOf<Routes[Name]>>
}

type CustomMethods = {
  /** Streams an encrypted backup of the store and the CA. It is complete only if the iteration ends without an error. */
  readonly backup: (signal?: AbortSignal) => AsyncIterable<Uint8Array>
  /** Streams a large file. Throws `fleet-api/refused` with status 404 if the cluster does not keep it. */
  readonly getLargeFile: (sha256: string, signal?: AbortSignal) => AsyncIterable<Uint8Array>
  /** One unit, or `undefined` if there is none of that name. */
  readonly getUnit: (name: string, signal?: AbortSignal) => Promise<FleetUnit | undefined>
  /**
   * Creates a unit, replaces its content, or only sets its target state. An instance that does not exist yet and is
   * given no content gets that of its template in the cluster. Throws `fleet-api/invalid-request` for an unknown field.
   */
  readonly putUnit: (name: string, change: UnitChange, signal?: AbortSignal) => Promise<PutUnitResult>
  /** Sets the target state of a unit that exists. Unlike `putUnit`, it never creates an instance. */
  readonly setTargetState: (name: string, targetState: TargetState, signal?: AbortSignal) => Promise<void>
  /** Destroys a unit. Returns whether it existed. */
  readonly deleteUnit: (name: string, signal?: AbortSignal) => Promise<boolean>
  /** The state of a unit, or `undefined` if none is published. For a global unit, the state on one of its machines. */
  readonly getState: (name: string, signal?: AbortSignal) => Promise<FleetUnitState | undefined>
  /** Keeps new scheduled units off a machine. With `drain`, its units move away as far as they fit elsewhere. */
  readonly cordon: (cordon: FleetCordon & RouteInput<Routes['cordon']>, signal?: AbortSignal) => Promise<'done'>
  /** Replaces a user's roles. An empty list removes the user, with token and password. */
  readonly setRoles: (user: string, roles: readonly string[], signal?: AbortSignal) => Promise<'done'>
  /** Replaces a user's password, and ends the user's logins. */
  readonly setPassword: (user: string, password: string, signal?: AbortSignal) => Promise<'done'>
  /** Issues a new token for a user, and revokes the previous one and the user's logins. */
  readonly newToken: (user: string, signal?: AbortSignal) => Promise<{ readonly token: string }>
  /**
   * Runs a command as the unit's user, in its sandbox or container, and resolves to its exit code: 128 plus the number of
   * a fatal signal. The signal ends the command. It needs the right `exec`, and throws `fleet-api/exec-failed`.
   */
  readonly exec: (unit: string, request: ExecRequest, signal?: AbortSignal) => Promise<number>
  /**
   * Streams the logs of units from all their machines, merged by time, up to `synced`. With `follow` it goes on, also
   * with instances that move or are new, and resumes after a lost connection without missing or repeating a line. It
   * ends when the signal fires. It throws `fleet-api/refused` with status 409 if no machine has had such a unit.
   */
  readonly streamLogs: (query: LogStreamQuery, signal?: AbortSignal) => AsyncIterable<LogStreamEvent>
  /**
   * Streams events: `reset`, every machine, unit and state, `synced`, and then each change. It reconnects after a lost
   * connection or 35 s of silence, and ends when the signal fires. It throws if the first connection fails
   * or if a later one is refused.
   */
  readonly watch: (options?: WatchOptions) => AsyncIterable<FleetEvent>
}

/** All methods throw `FleetApiError`. Its code is `fleet-api/unsupported` if the daemon does not have the route. */
export type FleetClient = Omit<RouteMethods, keyof CustomMethods> &
  CustomMethods & {
    /** The daemon's endpoint, as the caller gave it. */
    readonly endpoint: string
    /** Sends any request with the client's credentials. */
    readonly transport: FleetTransport
  }

/** The options that every client takes, whatever its transport. */
export type FleetClientOptions = {
  /**
   * Called with the text of each `Warning` header of every list response, for example while rescheduling is paused.
   */
  readonly onWarning?: ((text: string) => void) | undefined
  /** The clock by which `watch` reconnects, and notices a silent connection. Default: real time. */
  readonly clock?: Clock | undefined
}

/** The client over any transport. `connectFleet` and `createFetchFleetClient` supply one over HTTP. */
export function createFleetClient(
  endpoint: string,
  transport: FleetTransport,
  { onWarning, clock }: FleetClientOptions = {},
): FleetClient {
  const caller = createRouteCaller(endpoint, transport, onWarning)
  const methods = routeMethods(caller)
  return {
    ...methods,
    endpoint,
    transport,
    async *backup(signal) {
      yield* (await caller.send(routes.backup, { signal })).stream ?? []
    },
    async *getLargeFile(name, signal) {
      yield* (await caller.send(routes.getLargeFile, { name, signal })).stream ?? []
    },
    async getUnit(name, signal) {
      const unit = await methods.getUnit(name, signal)
      return unit === 'no-such-unit' ? undefined : unit
    },
    putUnit: (name, change, signal) => putUnit(caller, name, change, signal),
    async setTargetState(name, targetState, signal) {
      await caller.send(routes.putUnit, { name, input: { name, targetState }, signal })
    },
    deleteUnit: async (name, signal) => (await methods.deleteUnit(name, signal)) === 'done',
    getState: async (unit, signal) => (await methods.listStates({ unit }, signal))[0],
    cordon: ({ machineId, ...cordon }, signal) => methods.cordon(machineId, cordon, signal),
    async setRoles(user, roles, signal) {
      await (roles.length === 0 ? methods.deleteUser(user, signal) : methods.putUser(user, { roles }, signal))
      return 'done'
    },
    async setPassword(user, password, signal) {
      await methods.putUser(user, { password }, signal)
      return 'done'
    },
    async newToken(user, signal) {
      const issued = await methods.putUser(user, { token: true }, signal)
      if (issued !== undefined) return issued
      const hint = wrongServerHint(endpoint)
      throw new FleetApiError('fleet-api/invalid-answer', `${endpoint} sent no token for ${user}`, { hint })
    },
    exec: async (unit, request, signal) =>
      (await import('./exec-session.ts')).execInUnit(caller, unit, request, signal),
    async *streamLogs(query, signal) {
      yield* (await import('./log-stream.ts')).streamLogEvents({ endpoint, caller, clock }, query, signal)
    },
    async *watch(options = {}) {
      const details = options.withDetails === true ? 'true' : undefined
      const open = (after: string, signal: AbortSignal) =>
        caller.send(routes.watch, { input: { after, details }, signal })
      yield* (await import('./watch.ts')).watchEvents({ ...options, endpoint, clock, open })
    },
  }
}

function routeMethods({ call }: RouteCaller): RouteMethods {
  const methodOf =
    (route: Route) =>
    (...args: unknown[]): Promise<unknown> => {
      const name = route.path.includes('{name}') ? String(args.shift()) : undefined
      const input = (route.body ?? route.query) === undefined ? undefined : args.shift()
      const bytes = route.hasRawBody && (args.shift() as Uint8Array<ArrayBuffer>)
      return call(route, { name, input, bytes, signal: args[0] as AbortSignal | undefined })
    }
  const methods = Object.entries<Route>(routes).map(([name, route]) => [name, methodOf(route)])
  // The cast is safe: `methodOf` builds for each route the method that the type `RouteMethods` describes.
  return Object.fromEntries(methods) as RouteMethods
}

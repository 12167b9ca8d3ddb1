import type { FleetAccess } from '@cluster/auth'
import type { FleetCertificate, FleetStoreMember, InputOf, ReplyOf, RouteName, Routes } from '@cluster/fleet-api'
import type { HttpBody, HttpRequest } from '@cluster/http'
import type { Policy } from '@cluster/scheduler'
import type { FleetEvents } from '../events.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Registry } from '../registry/registry.ts'
import type { RemoteLogs } from '../remote-logs.ts'
import type { ChangeFeed } from './change-feed.ts'
import type { Logins } from './logins.ts'
import type { CustomReply, ErrorReply } from './reply.ts'

/** The certificates of machines that joined by a token. */
export type ListCertificates = (signal: AbortSignal) => Promise<readonly FleetCertificate[]>

/** The members of a store that fleetds keep. */
export type StoreMembers = {
  readonly list: () => Promise<readonly FleetStoreMember[]>
  readonly add: (peerUrl: string) => Promise<void>
  readonly remove: (id: string) => Promise<void>
}

/** What the handlers of the API work with. */
export type ApiContext = {
  readonly registry: Registry
  /** Everything, read now; later pages of one list may be given the view of the first while nothing changed. */
  readonly readView: (page: number, signal: AbortSignal) => Promise<ClusterView>
  /** Entries on a page. */
  readonly tokenLimit: number
  readonly policy: Policy
  /** Wall-clock time, in milliseconds since 1970. */
  readonly nowMs: () => number
  readonly events: FleetEvents
  readonly logins: Logins
  /** Stands in the `Server` header: `fleetd/VERSION`. */
  readonly version: string
  /** Whether the machine is registered and the store answers; until then everything but `/health` is 503. */
  readonly isServing: () => boolean
  /** What the machine last failed with to stay registered; `undefined`: nothing. */
  readonly trouble: () => unknown
  /** Figures in Prometheus' text form; `undefined`: there are none. */
  readonly metricsText: (() => Promise<string>) | undefined
  /** What changes; absent where only the store is there, and no daemon. */
  readonly feed?: ChangeFeed | undefined
  readonly logs?: RemoteLogs | undefined
  readonly certificates?: ListCertificates | undefined
  /** Absent: no fleetd keeps the store, or only this one and for ever. */
  readonly store?: StoreMembers | undefined
  /** The ID of this machine, if it is only an agent: nobody can do more through it than it may itself. */
  readonly agent?: string | undefined
}

/** Checks a further right of the caller. Returns the reply for a denial, or `undefined` if the caller has the right. */
export type Guard = (access: FleetAccess) => ErrorReply | undefined

/** One request, after the router has checked the route's right and decoded its input. */
export type RouteCall<Input = unknown> = {
  /** `{name}` of the path; `''` if the path has none. */
  readonly name: string
  /** The decoded query or body. */
  readonly input: Input
  readonly request: HttpRequest
  readonly signal: AbortSignal
  readonly guard: Guard
  /** Adds the requested change to the audit entry, where method and path do not show it. Never pass a secret. */
  readonly noteChange: (change: string) => void
}

type HandlerInput<Of> = Of extends { isOriginal: true; body: unknown } ? undefined : InputOf<Of>
type HandlerValue<Of> = Of extends { reply: string } ? HttpBody : ReplyOf<Of>

/** The results that the handler of a route may return. */
export type RouteResult<Name extends RouteName> =
  | HandlerValue<Routes[Name]>
  | CustomReply<HandlerValue<Routes[Name]>>
  | ErrorReply

export type RouteHandler<Name extends RouteName> = (
  context: ApiContext,
  call: RouteCall<HandlerInput<Routes[Name]>>,
) => RouteResult<Name> | Promise<RouteResult<Name>>

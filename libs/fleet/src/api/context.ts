import type { FleetCertificate, FleetStoreMember } from '@cluster/fleet-api'
import type { Policy } from '@cluster/scheduler'
import type { FleetEvents } from '../events.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Registry } from '../registry/registry.ts'
import type { RemoteLogs } from '../remote-logs.ts'
import type { ChangeFeed } from './change-feed.ts'
import type { Logins } from './logins.ts'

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
  /** Tells the audit log what this request wants, where method and path do not say it. Never a secret. */
  readonly noteChange?: ((change: string) => void) | undefined
  /** What changes; absent where only the store is there, and no daemon. */
  readonly feed?: ChangeFeed | undefined
  readonly logs?: RemoteLogs | undefined
  readonly certificates?: ListCertificates | undefined
  /** Absent: no fleetd keeps the store, or only this one and for ever. */
  readonly store?: StoreMembers | undefined
  /** The ID of this machine, if it is only an agent: nobody can do more through it than it may itself. */
  readonly agent?: string | undefined
}

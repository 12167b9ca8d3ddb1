/** What the rest of fleetd knows of the store, wherever it lives. */
import type { Metrics } from '@cluster/daemon'
import type { StoreMembers } from '@cluster/fleet'
import type { HttpClient } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import type { StoreDump, StoreMembersApi } from '@cluster/kv-server/internal'
import type { FencedStore } from '@cluster/trust'
import type { LifecycleAndLoggers } from './listeners.ts'
import type { OverlayOptions } from './overlay.ts'
import type { StoreUpstream } from './store-socket.ts'

export type StoreOptions = LifecycleAndLoggers & {
  readonly machine: string
  /** The directory that contains the bundled worker file of the store. */
  readonly programFolder: string
  readonly metrics: Metrics
  /** The source address of connections to the members. */
  readonly sourceAddress?: string | undefined
  /** Receives why the store has not opened yet, and `undefined` when that is over. */
  readonly onObstacle?: ((reason: unknown) => void) | undefined
  /** Closes the store at once. Its reason becomes the error of the start, or of `failed`. */
  readonly fenced?: AbortSignal | undefined
  /** Wraps the clients with which this machine reaches other members. */
  readonly guard?: ((client: HttpClient) => HttpClient) | undefined
  /** Called when a server of which this machine is a client stops answering, or is back. */
  readonly onMemberChange?: (() => void) | undefined
}

/** The store, as the rest of fleetd uses it. */
export type OpenedStore = Partial<Pick<FencedStore, 'local' | 'hasLostLog'>> & {
  readonly kv: Kv
  /** The current addresses of the store's servers. Empty for the embedded store. */
  readonly addresses: () => readonly string[]
  readonly external?: OverlayOptions['external']
  readonly upstream: StoreUpstream
  /** Rejects when the store has failed permanently. */
  readonly failed: Promise<never>
  /** The members of the store. Absent if it is embedded without peers. */
  readonly members?: StoreMembers | undefined
  /** On a member: the members of the cluster, without asking them for their state. */
  readonly listPeers?: StoreMembersApi['list'] | undefined
  /** The store's cluster ID, once it is known. */
  readonly id: () => string | undefined
  /** How many restores and moves precede the store, if it keeps that count itself. */
  readonly generation?: (() => number | undefined) | undefined
  /** The content of the store, for a backup. Absent on a client. */
  readonly dump?: (() => Promise<StoreDump>) | undefined
}

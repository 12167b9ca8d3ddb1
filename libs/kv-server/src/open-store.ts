/** A durable store in this process, as a `Kv` and with etcd's v3 operations. It can also serve other processes. */
import type { EtcdApi } from '@cluster/etcd-api'
import type { ListenAddress, ServerTls } from '@cluster/http'
import { type Key, type Kv, type KvEvent, type Revision, toRevision } from '@cluster/kv'
import { byteStringOf, createHandle, decodeUtf8ByteString, type Handle, isClusterError } from '@cluster/prelude'
import { type MembershipChangeOptions, systemTimers } from '@cluster/replica/internal'
import { WalError } from '@cluster/wal'
import { dumpStore, type StoreDump } from './dump.ts'
import { commitNoOp } from './http/health.ts'
import type { ListedMember } from './member-states.ts'
import { deriveAddedMemberId, readMembers } from './membership.ts'
import type { Replica } from './replica/replica.ts'
import { resetClock } from './replica/reset-clock.ts'
import { openServer, type ServerOptions } from './server.ts'

/** The options of `openStore`. Only `dir` is required. */
export type OpenStoreOptions = Omit<ServerOptions, 'directory' | 'listen'> & {
  /** The data directory, created if missing. Its parent must exist. Only one process can use it at a time. */
  readonly dir: string
  /** The address on which to serve the v2 API to other processes; port 0 picks a free port. */
  readonly serve?: ListenAddress | undefined
  /** Serves the API over HTTPS. With `ca`, clients must present a certificate signed by that CA. */
  readonly tls?: ServerTls | undefined
}

/** The members of the store's cluster, including this one. */
export type StoreMembersApi = {
  /** All members, including those that were added and have not started. */
  readonly list: () => Promise<readonly ListedMember[]>
  /**
   * Adds a member, which can then be started. Resolves when the change is applied. @throws KvServerError, ReplicaError
   */
  readonly add: (peerUrls: readonly string[]) => Promise<void>
  /** Removes a member for good; refuses to lose quorum unless forced. @throws KvServerError, ReplicaError */
  readonly remove: (id: string, options?: MembershipChangeOptions) => Promise<void>
}

/** An open store, which keeps its process alive. `close` waits up to `graceMs` (default 1000) for pending requests. */
export interface EmbeddedStore extends Kv, Handle<[graceMs?: number]> {
  /** As in `Kv`; without a revision it starts now. Ends when the signal fires or the store is closed. */
  watch(prefix: Key, after?: Revision, signal?: AbortSignal): AsyncIterable<readonly KvEvent[]>
  /** The base URL of the v2 API for clients on this machine; undefined if the API is not served. */
  readonly url: string | undefined
  /**
   * etcd's v3 API as typed calls within this process; its code is loaded at the first call. Its keys and revisions are
   * separate from those of the `Kv` methods. The calls need no credentials, and throw `GrpcError` with etcd's codes.
   */
  readonly v3: () => Promise<EtcdApi>
  readonly members: StoreMembersApi
  /** The revision of the last write that this member has applied. */
  readonly revision: () => number
  /** The same on all members. A restore and a forced new cluster change it, and nothing else does. */
  readonly branch: () => string
  /** This member's ID, its leader, the voters, and its problems. */
  readonly status: () => Replica['status']
  /** False while the disk is too full for writes. */
  readonly hasRoom: () => boolean
  /** Tells whether an empty log entry is committed and applied here within the time, which tests leader and disk. */
  readonly commitNoOp: (timeoutMs: number) => Promise<boolean>
  /**
   * Sets the cluster's shared TTL clock from the wall clocks of a majority of members. Keys keep their remaining TTL.
   * Resolves with the change in ms. @throws KvServerError `kv-server/clocks-disagree`, `kv-server/not-committed`
   */
  readonly resetClock: () => Promise<number>
  /** Writes a snapshot now, and waits until it is durable. */
  readonly snapshot: () => Promise<void>
  /** The whole content as this member has it now, for `restoreStoreDirectory`. Writes go on while the parts are read. */
  readonly dump: () => StoreDump
}

/** The default WAL segment size: small, as an empty log takes two segments, but enough for the largest request. */
const smallSegmentBytes = 16 * 1024 * 1024

/**
 * Opens or creates the store in a directory. Acknowledged writes are durable. Throws as `openServer`.
 *
 * ```ts
 * const store = await openStore({ dir: 'my-store' })
 * await store.put('/greeting', 'hello')
 * await store.close()
 * ```
 */
export async function openStore(given: OpenStoreOptions): Promise<EmbeddedStore> {
  const { dir, serve, tls, segmentSizeBytes = smallSegmentBytes, ...options } = given
  const listen = serve === undefined ? [] : [{ address: serve, tls }]
  const server = await openServer({ ...options, segmentSizeBytes, directory: dir, listen }).catch(
    rethrowWithSharingHint,
  )
  const { kv, replica, snapshot } = server
  return {
    ...kv,
    watch: (prefix, after = toRevision(replica.store.index), signal = new AbortController().signal) =>
      kv.watch(prefix, after, signal),
    url: server.listeners[0]?.url,
    v3: async () => (await server.v3()).local,
    members: membersOf(replica),
    revision: () => replica.store.index,
    branch: () =>
      [replica.status.clusterId, ...(replica.status.forkId === undefined ? [] : [replica.status.forkId])].join('+'),
    status: () => replica.status,
    hasRoom: () => replica.status.hasRoom,
    commitNoOp: (timeoutMs) => new Promise((resolve) => commitNoOp(replica, systemTimers, timeoutMs, resolve)),
    resetClock: () => resetClock(replica),
    snapshot,
    dump: () => dumpStore(replica),
    ...createHandle(server.close),
  }
}

/** fleetd's loops list the members every second, so the list is decoded only after an entry has been applied. */
function createMemberLister(replica: Replica): StoreMembersApi['list'] {
  let last: { readonly index: number; readonly members: readonly ListedMember[] } | undefined
  const decode = (): readonly ListedMember[] =>
    readMembers(replica.store).map(({ id, name, peerUrls, clientUrls }) => ({
      id,
      name: decodeUtf8ByteString(name),
      peerUrls: peerUrls.map(decodeUtf8ByteString),
      clientUrls: clientUrls.map(decodeUtf8ByteString),
    }))
  return async () => {
    if (last?.index !== replica.appliedIndex) last = { index: replica.appliedIndex, members: decode() }
    return last.members
  }
}

const membersOf = (replica: Replica): StoreMembersApi => ({
  list: createMemberLister(replica),
  add: async (urls) => {
    const peerUrls = urls.map(byteStringOf)
    const id = deriveAddedMemberId(replica.store, peerUrls, replica.nowMs())
    await replica.changeMembers({ kind: 'add', id, peerUrls })
  },
  remove: (id, options) => replica.changeMembers({ kind: 'remove', id }, options),
})

function rethrowWithSharingHint(error: unknown): never {
  if (!isClusterError(error, 'wal/in-use')) throw error
  const hint = `to share the store, let that process open it with “serve”, and connect here with @cluster/kv-client. Otherwise ${error.hint ?? ''}`
  throw new WalError('wal/in-use', error.message, { hint, cause: error.cause })
}

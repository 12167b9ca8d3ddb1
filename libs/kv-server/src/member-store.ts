/**
 * The store inside fleetd: a member with etcd's settings, whose reads and watches are local. fleetd's loops read every
 * second, and its fence and `fleetctl status` need this member's copy when there is no majority. Its writes have
 * conditions, and `fallback/routed-kv.ts` makes it see its own.
 */
import type { ListenAddress, ServerTls } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { byteStringOf, createHandle, decodeUtf8ByteString, type Handle } from '@cluster/prelude'
import { type MembershipChangeOptions, systemTimers } from '@cluster/replica/internal'
import { smallSegmentBytes } from './defaults.ts'
import { dumpStore, type StoreDump } from './dump.ts'
import { commitNoOp } from './http/health.ts'
import type { ListedMember } from './member-states.ts'
import { deriveAddedMemberId, readMembers } from './membership.ts'
import type { Replica } from './replica/replica.ts'
import { openServer, type ServerOptions } from './server.ts'

/** The options of `openMemberStore`. Only `dir` is required. */
export type MemberStoreOptions = Omit<ServerOptions, 'directory' | 'listen'> & {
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
export interface MemberStore extends Kv, Handle<[graceMs?: number]> {
  /** The base URL of the v2 API for clients on this machine; undefined if the API is not served. */
  readonly url: string | undefined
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
  /** The whole content as this member has it now, for `restoreStoreDirectory`. Writes go on while the parts are read. */
  readonly dump: () => StoreDump
}

/** Resolves when a majority runs. Throws as `openServer`. */
export async function openMemberStore(given: MemberStoreOptions): Promise<MemberStore> {
  const { dir, serve, tls, segmentSizeBytes = smallSegmentBytes, ...options } = given
  const listen = serve === undefined ? [] : [{ address: serve, tls }]
  const server = await openServer({ ...options, segmentSizeBytes, directory: dir, listen })
  const { localKv, replica } = server
  return {
    ...localKv,
    url: server.listeners[0]?.url,
    members: membersOf(replica),
    revision: () => replica.store.index,
    branch: () =>
      [replica.status.clusterId, ...(replica.status.forkId === undefined ? [] : [replica.status.forkId])].join('+'),
    status: () => replica.status,
    hasRoom: () => replica.status.hasRoom,
    commitNoOp: (timeoutMs) => new Promise((resolve) => commitNoOp(replica, systemTimers, timeoutMs, resolve)),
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

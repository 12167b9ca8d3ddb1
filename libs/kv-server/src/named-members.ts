/**
 * The members of `openStore`, which have names as in `@cluster/replica`. etcd's APIs need 64-bit member IDs, so the log
 * has a hash of each name, and the member's record has the name.
 */
import { createHash } from 'node:crypto'
import { invalidArgument } from '@cluster/kv/internal'
import { byteStringOf, decodeUtf8ByteString } from '@cluster/prelude'
import { type ClusterSettings, checkNewMember, resolveClusterSettings } from '@cluster/replica/internal'
import { deriveMemberAndClusterId } from './bootstrap.ts'
import { defaultMember } from './defaults.ts'
import { KvServerError } from './errors.ts'
import { isRemovedMember, plannedNameCommand, readMember, readMembers, readPlannedName } from './membership.ts'
import { proposeAndWait } from './replica/commit.ts'
import type { Replica } from './replica/replica.ts'
import type { ServerOptions } from './server.ts'

/** A member of a store's cluster. */
export type StoreMember = {
  /** Its key in `members`. A store that was opened without `id` is called `default`. */
  readonly id: string
  /** The URL at which the other members reach it. */
  readonly url: string
}

const shortHex = (hex: string): string => BigInt(`0x${hex}`).toString(16)

const memberIdOf = (name: string): string => shortHex(createHash('sha256').update(name).digest('hex').slice(0, 16))

/** Translates the settings to those of etcd. @throws ReplicaError `replica/invalid-member` */
export function toServerSettings(settings: ClusterSettings): Pick<ServerOptions, 'member' | 'peerPort'> {
  const { id, joins } = settings
  const { url, clusterId, peerPort } = resolveClusterSettings(settings)
  const members = peerPort.members.map(({ id, peerUrls }) => ({ id: memberIdOf(id), peerUrls }))
  const identity = { memberId: memberIdOf(id), clusterId: shortHex(clusterId), members }
  return {
    member: {
      name: id,
      peerUrls: [url],
      publishesPeerUrls: true,
      founders: members.map(({ peerUrls }) => peerUrls),
      ...(joins === undefined ? { founds: identity } : { joins: identity }),
    },
    peerPort: { listen: peerPort.listen },
  }
}

/** Reads and changes the member list by names. `settings` is undefined for a store that was opened without members. */
export function createNamedMembers(replica: Replica, settings: ClusterSettings | undefined) {
  const configured = Object.keys(settings?.members ?? {})
  /** A member that has never started has no name in its record. */
  const nameOf = (memberId: string): string =>
    decodeUtf8ByteString(
      readMember(replica.store, memberId)?.name || (readPlannedName(replica.store, memberId) ?? ''),
    ) ||
    (configured.find((name) => memberIdOf(name) === memberId) ?? memberId)
  /** A store that began without members keeps the ID of that time. */
  const idOf = (name: string): string => replica.members.find((id) => nameOf(id) === name) ?? memberIdOf(name)
  const list = (): readonly StoreMember[] =>
    readMembers(replica.store)
      .map(({ id, peerUrls: [url = ''] }) => ({ id: nameOf(id), url: decodeUtf8ByteString(url) }))
      .sort((left, right) => (left.id < right.id ? -1 : 1))

  function checkOwner(directory: string, id: string): void {
    const { memberId } = replica.status
    const unnamedId = deriveMemberAndClusterId(defaultMember).memberId
    const owner = readMember(replica.store, memberId)?.name || (memberId === unnamedId ? defaultMember.name : undefined)
    if (memberId === memberIdOf(id) || owner === id || owner === defaultMember.name) return
    throw new KvServerError(
      'kv-server/other-member',
      `${directory} belongs to member ${nameOf(memberId)}, not to ${id}`,
      {
        hint: 'give each member a directory of its own',
      },
    )
  }

  /** Members that the log lacks would found a second cluster, or leave a sole member without copies. */
  function checkNoStrangers(directory: string, id: string): void {
    const isKnown = (name: string): boolean =>
      name === id || replica.members.includes(idOf(name)) || isRemovedMember(replica.store, idOf(name))
    const strangers = configured.filter((name) => !isKnown(name))
    // With other members, this log may only lack the latest addition.
    if (strangers.length <= (replica.members.length === 1 ? 0 : configured.length / 2)) return
    const message = `members has ${strangers.join(', ')}, which the cluster in ${directory} does not have`
    throw new KvServerError('kv-server/wrong-identity', message, {
      hint: 'open the store without them, call addMember for each, and open each new member with joins',
    })
  }

  return {
    nameOf,
    list,
    /** Refuses a recovered log that the settings do not describe. @throws KvServerError */
    checkDirectory(directory: string): void {
      if (settings === undefined) {
        if (replica.members.length <= 1) return
        const message = `${directory} belongs to a cluster of ${replica.members.length} members`
        throw new KvServerError('kv-server/wrong-identity', message, {
          hint: 'give id and members; if the other members are permanently gone, set isForcedNewCluster',
        })
      }
      checkOwner(directory, settings.id)
      // The log of a joining member is incomplete.
      if (settings.joins === undefined && replica.members.length > 0) checkNoStrangers(directory, settings.id)
    },
    async add({ id, url }: StoreMember): Promise<void> {
      if (settings === undefined) {
        throw new KvServerError('kv-server/wrong-identity', 'this store has no port for other members', {
          hint: "open it with id and members, such as { id: 'a', members: { a: 'http://127.0.0.1:7380' } }",
        })
      }
      checkNewMember({ id, url }, list(), settings.tls)
      await replica.changeMembers({ kind: 'add', id: memberIdOf(id), peerUrls: [byteStringOf(url)] })
      await proposeAndWait(replica, plannedNameCommand(memberIdOf(id), byteStringOf(id)))
    },
    async remove(id: string, isForced: boolean | undefined): Promise<void> {
      if (!replica.members.includes(idOf(id)))
        throw invalidArgument('id', id, `one of the members ${replica.members.map(nameOf).sort().join(', ')}`)
      await replica.changeMembers({ kind: 'remove', id: idOf(id) }, { isForced })
    },
  }
}

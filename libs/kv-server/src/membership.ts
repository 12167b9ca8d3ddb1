/**
 * The members of the cluster as records in the store, below `/0` as in etcd, and the IDs of members and clusters.
 * Rules: docs/rules/etcd-v2.md §2.1, §3.1, §8.1.
 */

import { createHash } from 'node:crypto'
import {
  escapeGoJson,
  parseGoJson,
  stringFieldReader,
  stringSliceFieldReader,
  unmarshalGoStruct,
} from '@cluster/go-text'
import type { Store, StoreCommand } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { createKeyCommand, deleteCommand, deleteTreeCommand, setCommand, updateCommand } from './replica/commands.ts'

/** A member's record. IDs are lower-case hex without leading zeros; texts are byte strings. */
export type Member = {
  readonly id: string
  /** Empty: the member has not started yet. */
  readonly name: ByteString
  readonly peerUrls: readonly ByteString[]
  /** Empty: the member has not started yet. */
  readonly clientUrls: readonly ByteString[]
}

const membersPath = '/0/members'
const removedPath = '/0/removed_members'
const versionPath = '/0/version'

/**
 * Derives the ID of a member. A founding member has a `clusterToken` and no `addedSeconds`. A member that is added at
 * run time has an empty token, and the Unix time of its addition in `addedSeconds`.
 *
 * @param peerUrls in any order
 */
export function deriveMemberId(
  peerUrls: readonly ByteString[],
  { clusterToken, addedSeconds }: { readonly clusterToken: string; readonly addedSeconds?: number },
): string {
  const urls = Buffer.from([...peerUrls].sort().join(''), 'latin1')
  const hash = createHash('sha1').update(urls).update(clusterToken)
  if (addedSeconds !== undefined) hash.update(String(addedSeconds))
  return shortHex(hash.digest('hex').slice(0, 16))
}

/** Derives the ID of a member that is added now. It differs from that of a member removed within the same second. */
export function deriveAddedMemberId(store: Store, peerUrls: readonly ByteString[], nowMs: number): string {
  const id = deriveMemberId(peerUrls, { clusterToken: '', addedSeconds: Math.floor(nowMs / 1000) })
  return isRemovedMember(store, id) ? deriveAddedMemberId(store, peerUrls, nowMs + 1000) : id
}

/** The ID of the cluster with these initial members. */
export function deriveClusterId(memberIds: readonly string[]): string {
  const hash = createHash('sha1')
  for (const id of [...memberIds].sort(compareIds)) hash.update(Buffer.from(id.padStart(16, '0'), 'hex'))
  return shortHex(hash.digest('hex').slice(0, 16))
}

/** Normalizes an ID to its shortest form. Undefined if the text is not a 64-bit hex number. */
export function parseMemberId(text: ByteString): string | undefined {
  if (!/^[0-9a-fA-F]+$/.test(text)) return undefined
  const id = shortHex(text.toLowerCase())
  return id.length > 16 ? undefined : id
}

const shortHex = (hex: string): string => hex.replace(/^0+(?=.)/, '')

/** Compares IDs numerically. */
function compareIds(left: string, right: string): number {
  const [padded, other] = [left.padStart(16, '0'), right.padStart(16, '0')]
  return padded < other ? -1 : padded > other ? 1 : 0
}

/** Creates a member's record and advances the store index by one. A new cluster begins with one of these per member. */
export const addMemberCommand = (id: string, peerUrls: readonly ByteString[]): StoreCommand =>
  createKeyCommand(`${membersPath}/${id}/raftAttributes`, renderPeerUrls(peerUrls))

/** Marks a new member as a learner that only `MemberPromote` promotes. Advances the store index by one. */
export const manualLearnerCommand = (id: string): StoreCommand => createKeyCommand(`${membersPath}/${id}/learner`, '')

/** Whether the member was added as a learner that only `MemberPromote` promotes. It stays true after the promotion. */
export const isManualLearner = (store: Store, id: string): boolean =>
  store.valueOf(`${membersPath}/${id}/learner`) !== undefined

/** Records the name of a member that has not started. A name in its attributes would say that it has a log. */
export const plannedNameCommand = (id: string, name: ByteString): StoreCommand =>
  setCommand(`${membersPath}/${id}/plannedName`, name)

export const readPlannedName = (store: Store, id: string): ByteString | undefined =>
  store.valueOf(`${membersPath}/${id}/plannedName`)

/** Sets a member's peer URLs. Advances the store index by one, even if they are unchanged. */
export const updateMemberCommand = (id: string, peerUrls: readonly ByteString[]): StoreCommand =>
  updateCommand(`${membersPath}/${id}/raftAttributes`, renderPeerUrls(peerUrls))

/** Deletes a member's record without a tombstone, so that its ID can be used again. Advances the store index by one. */
export const removeMemberCommand = (id: string): StoreCommand => deleteTreeCommand(`${membersPath}/${id}`)

/** Writes the tombstone of a removed member, so that its ID is never used again. Advances the store index by one. */
export const tombstoneMemberCommand = (id: string): StoreCommand => createKeyCommand(`${removedPath}/${id}`, '')

/** Deletes a removed member's tombstone, for `--force-new-cluster` on its data. Advances the store index by one. */
export const deleteTombstoneCommand = (id: string): StoreCommand => deleteCommand(`${removedPath}/${id}`)

/** Publishes a member's name and client URLs at each start. Advances the store index by one. */
export function publishMemberCommand(
  id: string,
  { name, clientUrls }: Pick<Member, 'name' | 'clientUrls'>,
): StoreCommand {
  // Empty fields are omitted, as with Go's `omitempty`.
  const fields = [
    ...(name === '' ? [] : [`"name":"${escapeGoJson(name)}"`]),
    ...(clientUrls.length === 0 ? [] : [`"clientURLs":${renderTexts(clientUrls)}`]),
  ]
  return setCommand(`${membersPath}/${id}/attributes`, `{${fields.join()}}`)
}

/** Sets the cluster version, which all members support. Written once; advances the store index by one. */
export const clusterVersionCommand = (version: string) => setCommand(versionPath, version)

const renderPeerUrls = (peerUrls: readonly ByteString[]): ByteString => `{"peerURLs":${renderTexts(peerUrls)}}`

const renderTexts = (texts: readonly ByteString[]): ByteString =>
  `[${texts.map((text) => `"${escapeGoJson(text)}"`).join()}]`

/** The cluster's version, undefined before it has been decided. */
export const readClusterVersion = (store: Store): ByteString | undefined => store.valueOf(versionPath)

/** All members, sorted numerically by ID. The reads are not counted in the stats. */
export function readMembers(store: Store): readonly Member[] {
  const ids = [...(store.childrenOf(membersPath) ?? [])].sort(compareIds)
  return ids.flatMap((id) => readMember(store, id) ?? [])
}

/** One member, undefined when there is none with this id. */
export function readMember(store: Store, id: string): Member | undefined {
  const raft = store.valueOf(`${membersPath}/${id}/raftAttributes`)
  if (raft === undefined) return undefined
  const attributes = store.valueOf(`${membersPath}/${id}/attributes`)
  return { id, name: '', clientUrls: [], peerUrls: [], ...readAttributes(raft), ...readAttributes(attributes ?? '{}') }
}

/** Whether a member with this id was removed: its id never comes back. */
export const isRemovedMember = (store: Store, id: string): boolean =>
  store.valueOf(`${removedPath}/${id}`) !== undefined

export const readRemovedMembers = (store: Store): readonly string[] => store.childrenOf(removedPath) ?? []

/**
 * Counts the reads of the current and removed members that etcd makes before each membership change, so that the
 * store's stats match etcd's.
 */
export function addMemberReadsToStats(store: Store): void {
  store.countRead(store.childrenOf(membersPath) !== undefined)
  store.countRead(store.childrenOf(removedPath) !== undefined)
}

function readAttributes(json: ByteString): Partial<Member> {
  const attributes: Partial<Member> = {}
  const set = (change: Partial<Member>) => Object.assign(attributes, change)
  const readers = {
    name: stringFieldReader((name) => set({ name })),
    peerURLs: stringSliceFieldReader((peerUrls) => set({ peerUrls: peerUrls ?? [] })),
    clientURLs: stringSliceFieldReader((clientUrls) => set({ clientUrls: clientUrls ?? [] })),
  }
  const parsed = parseGoJson(json)
  if (parsed.ok) unmarshalGoStruct(parsed.value, readers, 'Member')
  return attributes
}

/** A member as the API shows it. */
export const renderMember = ({ id, name, peerUrls, clientUrls }: Member): ByteString =>
  `{"id":"${id}","name":"${escapeGoJson(name)}","peerURLs":${renderTexts(peerUrls)},"clientURLs":${renderTexts(clientUrls)}}`

/** Renders the member list for the peer port. As in etcd, IDs are JSON numbers too large for a JavaScript number. */
export const renderMembersForPeers = (members: readonly Member[]): string =>
  `[${members.map((member) => renderMember(member).replace(/^{"id":"[^"]*"/, `{"id":${BigInt(`0x${member.id}`)}`)).join()}]\n`

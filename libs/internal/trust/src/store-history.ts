/**
 * The history of a cluster's store, and the comparisons that tell state from the past. Neither a Raft term, nor an index
 * alone, nor a clock can do that: a copy that runs by itself advances all three. So the history is a list of timelines,
 * as in PostgreSQL. See docs/decisions/045-state-from-the-past.md. Pure.
 */
import * as v from 'valibot'

const timelinesMax = 32
const formerMax = 8

const name = v.pipe(v.string(), v.regex(/^[\w+-]{0,64}$/))
const url = v.pipe(v.string(), v.regex(/^https:\/\/[\w.:[\]-]{1,300}$/), v.url())
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0))
const listOf = <Item extends v.GenericSchema>(item: Item) => v.pipe(v.array(item), v.maxLength(64))

const timelineSchema = v.object({
  id: name,
  /** The store's index at which the timeline began. */
  index: count,
  /** How many restores and recoveries precede it. */
  generation: count,
  /** The ID of the store member that was the only voter, and so could commit without any other machine. */
  owner: v.optional(name),
})

export const historySchema = v.object({
  /** Oldest first. */
  timelines: v.pipe(v.tupleWithRest([timelineSchema], timelineSchema), v.maxLength(timelinesMax)),
  /** `MemberStore.branch` in the last timeline. */
  branch: name,
  members: listOf(v.object({ id: name, machine: name, peerUrl: url })),
  /** Machines that were members, and may come back with their old data. */
  former: listOf(v.object({ machine: name, peerUrl: url })),
})

export const positionSchema = v.object({ ...historySchema.entries, index: count })

/** How a member from the past gets back: without a token, with one, as a new machine, or by accepting its old data. */
export const staleRemedySchema = v.picklist(['rejoin', 'replace', 'new-id', 'recover'])

export const stalenessSchema = v.object({
  reason: v.picklist(['set-back', 'retired-ca', 'superseded', 'revoked', 'older-log']),
  remedy: staleRemedySchema,
})

/** What a member says about itself and about the cluster as it knows it. */
export const memberStateSchema = v.object({
  machine: name,
  /** Its ID in the store. */
  member: name,
  peerUrl: url,
  keyId: name,
  /** The fingerprints of the CA that issued its certificate, of those that it trusts, and of those that it has dropped. */
  issuer: name,
  authorities: listOf(name),
  retired: listOf(name),
  position: positionSchema,
  /** The IDs of the keys of the members and former members that are not revoked. */
  keys: listOf(name),
  /** Its store is open, and it is the only voter. */
  isAlone: v.boolean(),
  /** Its store is open, and has a leader. */
  isWritable: v.boolean(),
  /** It has reached a store since its fleetd started. */
  hasServed: v.boolean(),
  stale: v.optional(stalenessSchema),
})

type Timeline = v.InferOutput<typeof timelineSchema>
export type StoreHistory = v.InferOutput<typeof historySchema>
/** A history, and the index that the store had reached in its last timeline. */
export type StorePosition = v.InferOutput<typeof positionSchema>
export type Staleness = v.InferOutput<typeof stalenessSchema>
export type MemberState = v.InferOutput<typeof memberStateSchema>

/** The history of a store that has not recorded one. */
export const emptyHistory: StoreHistory = {
  timelines: [{ id: '', index: 0, generation: 0 }],
  branch: '',
  members: [],
  former: [],
}

/** The history of a store in an etcd. Each generation has one timeline, and no members that vote. */
export const externalHistory = (id: string, generation: number): StoreHistory => ({
  ...emptyHistory,
  timelines: [{ id, index: 0, generation }],
  branch: `etcd-${id}`,
})

export const isExternal = ({ branch }: StoreHistory): boolean => branch.startsWith('etcd-')

export const lastTimeline = ({ timelines }: StoreHistory): Timeline => timelines.at(-1) ?? timelines[0]

export const generationOf = (history: StoreHistory): number => lastTimeline(history).generation

/**
 * The position of a store.
 *
 * @param recorded its history, and the index of that write. The last timeline begins there, which its writer could not know
 */
export function positionAt(index: number, recorded?: { history: StoreHistory; revision: number }): StorePosition {
  if (recorded === undefined) return { ...emptyHistory, index }
  const { history, revision } = recorded
  const [first, ...rest] = history.timelines
  const begun = (one: Timeline): Timeline => (one === lastTimeline(history) ? { ...one, index: revision } : one)
  return { ...history, timelines: [begun(first), ...rest.map(begun)], index }
}

/** What a member sees in its open store. */
export type StoreFacts = Pick<StoreHistory, 'branch' | 'members'> & {
  readonly owner: string | undefined
  /** The member is the only voter, and has not begun a timeline since it opened its store. */
  readonly hasJustOpenedAlone: boolean
  /** Whether a store without a history is a restored one. */
  readonly isRestored: boolean
  /** The highest generation that this machine has been in. A restore must exceed it, even from an older backup. */
  readonly generationSeen: number
}

/** The history with a new timeline of this ID; undefined if nothing has happened that begins one. */
export function advanceHistory(old: StoreHistory, facts: StoreFacts, id: string): StoreHistory | undefined {
  const { branch, members, owner, hasJustOpenedAlone, isRestored, generationSeen } = facts
  const last = lastTimeline(old)
  const isSame = branch === old.branch && owner === last.owner && listing(members) === listing(old.members)
  if (isSame && !hasJustOpenedAlone) return undefined
  const isFork = old.branch === '' ? isRestored : branch !== old.branch
  const generation = isFork ? Math.max(last.generation, generationSeen) + 1 : last.generation
  const next: Timeline = { id, index: 0, generation, owner }
  const [first = next, ...rest] = [...old.timelines, next].slice(-timelinesMax)
  const left = [...old.former, ...old.members].filter((one) => !members.some(({ peerUrl }) => peerUrl === one.peerUrl))
  const former = new Map(left.map(({ machine, peerUrl }) => [peerUrl, { machine, peerUrl }]))
  return { timelines: [first, ...rest], branch, members, former: [...former.values()].slice(-formerMax) }
}

const listing = (members: StoreHistory['members']): string =>
  members
    .map(({ id, machine, peerUrl }) => `${id} ${machine} ${peerUrl}`)
    .sort()
    .join()

/** Whether the store at `whole` has passed through `part`. What is older than all of its timelines counts as passed. */
function contains(whole: StorePosition, part: StorePosition): boolean {
  const at = whole.timelines.findIndex(({ id }) => id === lastTimeline(part).id)
  if (at < 0) return part.index <= whole.timelines[0].index
  return part.index <= (whole.timelines[at + 1]?.index ?? whole.index)
}

/** Whether no restore and no recovery lies between two histories. */
const isSameBranch = (one: StoreHistory, other: StoreHistory): boolean =>
  generationOf(one) === generationOf(other) && (generationOf(one) === 0 || one.branch === other.branch)

/** Whether neither position is a continuation of the other, or a restore or a recovery has separated them. */
export const haveDiverged = (one: StorePosition, other: StorePosition): boolean =>
  !isSameBranch(one, other) || !(contains(one, other) || contains(other, one))

/**
 * Whether a client that has seen one position may use a store at another. `behind` is a member that may yet catch up.
 * A later generation is an operator's decision, so the client follows it.
 */
export function judgeStore(seen: StorePosition, store: StorePosition): 'follow' | 'behind' | 'gone-back' {
  if (generationOf(store) > generationOf(seen)) return 'follow'
  // A member reads etcd through its quorum, and begins a generation by itself if that has gone back.
  if (isExternal(store) && store.branch === seen.branch) return 'follow'
  if (haveDiverged(seen, store)) return 'gone-back'
  if (contains(store, seen)) return 'follow'
  return lastTimeline(store).owner === undefined ? 'behind' : 'gone-back'
}

/**
 * Whether `other` proves that the member `own` has returned from the past. The proof is always something that `own` has
 * taken part in and does not remember, so a member that has only been away, or lags, is never stale. If `own` is alone,
 * its state must have been read after that of `other`.
 */
export function judgeMember(own: MemberState, other: MemberState): Staleness | undefined {
  const reason = findReason(own, other)
  return reason && { reason, remedy: chooseRemedy(own, other) }
}

const isOwnStatement = (own: MemberState, other: MemberState): boolean =>
  other.machine === own.machine && other.peerUrl === own.peerUrl

function findReason(own: MemberState, other: MemberState): Staleness['reason'] | undefined {
  // An agent may still show what this member signed after a restore or a recovery that has been given up since.
  if (isOwnStatement(own, other) && !own.isAlone) return undefined
  const [mine, theirs] = [own.position, other.position]
  const common = mine.timelines.findLast(({ id }) => theirs.timelines.some((one) => one.id === id))
  const isAlongside = isSameBranch(mine, theirs)
  const isDescendant = generationOf(theirs) > generationOf(mine) && common?.generation === generationOf(mine)
  // Only the sole voter can continue a timeline by itself, so a second continuation is its own.
  const isAuthor = common?.owner === own.member || theirs.members.some(({ id }) => id === own.member)
  // After a restore the index has other writes in it, so only whole timelines count.
  const hasForgotten = isAlongside
    ? !contains(mine, theirs)
    : isDescendant && theirs.timelines.findLast((one) => one.generation === generationOf(mine))?.id !== common.id
  if (own.isAlone && isAuthor && hasForgotten) return 'set-back'
  // A rotation waits until every machine has a certificate of the new CA.
  if (isAlongside && other.retired.includes(own.issuer)) return 'retired-ca'
  if (own.isWritable && !own.isAlone) return undefined
  const hasJoinedThem = theirs.members.some(
    ({ machine, peerUrl }) => machine === own.machine && peerUrl === own.peerUrl,
  )
  if (isDescendant && hasJoinedThem) return 'superseded'
  // A member that is revoked while it runs must finish the command that revokes it.
  if (own.hasServed || !isAlongside || !contains(theirs, mine)) return undefined
  const isKnown = [...theirs.members, ...theirs.former].some(({ machine }) => machine === own.machine)
  return isKnown && own.keys.includes(own.keyId) && !other.keys.includes(own.keyId) ? 'revoked' : undefined
}

function chooseRemedy(own: MemberState, other: MemberState): Staleness['remedy'] {
  const listed = other.position.members.find(({ machine }) => machine === own.machine)
  if (isOwnStatement(own, other)) return 'recover'
  if (other.keys.includes(own.keyId)) return 'rejoin'
  return listed === undefined || listed.peerUrl === own.peerUrl ? 'replace' : 'new-id'
}

/** The cause of the divergence of two stores: a restore, a recovery or an old disk image. */
export function findForkCause(one: StoreHistory, other: StoreHistory): 'restore' | 'recover' | 'image' {
  if (isSameBranch(one, other)) return 'image'
  return one.branch.split('+')[0] === other.branch.split('+')[0] ? 'recover' : 'restore'
}

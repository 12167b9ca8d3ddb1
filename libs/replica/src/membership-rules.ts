/**
 * The conditions for a membership change. Every API that changes members goes through them. They still hold when the change
 * is applied, because the leader appends it only if the membership has not changed since the check.
 */
import type { MemberId } from '@cluster/raft'
import { ReplicaError } from './errors.ts'
import type { LoggedMembershipChange, MembershipChange } from './member-changes.ts'
import type { MembershipChangeOptions } from './replica.ts'
import type { MembershipView } from './transport/peers.ts'

export type MembershipPolicy = {
  /** Refuses a change after which the members that have ever started are no majority: etcd's `--strict-reconfig-check`. */
  readonly isStrict?: boolean | undefined
  /** Refuses every addition, because this member does not listen for peers. */
  readonly isStandalone?: boolean | undefined
}

export type MembershipState = Pick<MembershipView, 'members' | 'removed'> & {
  readonly voters: readonly MemberId[]
  /** The members that cannot be reached, or have sent nothing for some seconds. */
  readonly silent: readonly MemberId[]
}

export type ChangeRefusalReason =
  | 'id-removed'
  | 'id-exists'
  | 'id-unknown'
  | 'url-exists'
  | 'standalone'
  | 'last-voter'
  | 'not-learner'
  | 'learner-not-ready'
  | 'too-few-started'
  | 'too-few-answer'

/** A refused membership change (`replica/quorum-at-risk` or `replica/invalid-member`). `reason` names the rule. */
export class MemberChangeError extends ReplicaError {
  readonly reason: ChangeRefusalReason

  constructor(reason: ChangeRefusalReason, { kind, id }: MembershipChange, why: string, hint: string) {
    const isAboutQuorum = reason === 'too-few-started' || reason === 'too-few-answer'
    super(isAboutQuorum ? 'replica/quorum-at-risk' : 'replica/invalid-member', `cannot ${kind} member ${id}: ${why}`, {
      hint,
    })
    this.reason = reason
  }
}

/** Returns the reason for refusing a change, or undefined if it is allowed. */
export function checkMembershipChange(
  change: MembershipChange,
  state: MembershipState,
  { isStandalone, isStrict, isForced }: MembershipPolicy & MembershipChangeOptions = {},
): MemberChangeError | undefined {
  const invalid = checkId(change, state) ?? checkPeerUrls(change, state)
  if (invalid !== undefined || change.kind === 'update') return invalid
  if (change.kind === 'promote') return checkPromotion(change, state)
  if (change.kind === 'add' && isStandalone)
    return new MemberChangeError('standalone', change, 'this member has no peer port', 'start it with one')
  if (change.kind === 'remove' && state.voters.every((voter) => voter === change.id))
    return new MemberChangeError(
      'last-voter',
      change,
      'no other member has the data',
      'add and start another one first',
    )
  if (isForced) return undefined
  return (isStrict ? checkStarted(change, state) : undefined) ?? checkAnswering(change, state)
}

function checkId(change: MembershipChange, { members, removed }: MembershipState): MemberChangeError | undefined {
  if (removed.includes(change.id))
    return new MemberChangeError('id-removed', change, 'it was removed', 'a member that joins again needs a new ID')
  const ids = members.map(({ id }) => id)
  if (ids.includes(change.id) !== (change.kind === 'add')) return undefined
  return change.kind === 'add'
    ? new MemberChangeError('id-exists', change, 'it is a member already', 'give each member its own ID')
    : new MemberChangeError('id-unknown', change, 'there is none', `name one of ${ids.join(', ')}`)
}

function checkPeerUrls(change: MembershipChange, { members }: MembershipState): MemberChangeError | undefined {
  if (change.kind === 'remove' || change.kind === 'promote') return undefined
  const owner = members.find(
    ({ id, peerUrls }) => id !== change.id && peerUrls.some((url) => change.peerUrls.includes(url)),
  )
  if (owner === undefined) return undefined
  const hint = `use another URL, or remove member ${owner.id} first`
  return new MemberChangeError('url-exists', change, `member ${owner.id} has the same peer URL`, hint)
}

/** Refuses a learner that does not run. The leader holds back the promotion of one that runs but has not caught up. */
function checkPromotion(change: MembershipChange, state: MembershipState): MemberChangeError | undefined {
  if (state.voters.includes(change.id))
    return new MemberChangeError('not-learner', change, 'it votes already', 'name a learner')
  const hasStarted = state.members.some(({ id, name = '' }) => id === change.id && name !== '')
  if (hasStarted && !state.silent.includes(change.id)) return undefined
  return new MemberChangeError('learner-not-ready', change, 'it does not answer', 'start it first')
}

/** Checks that the started members keep a quorum. A sole member may always add a second one, as in etcd. */
function checkStarted(change: MembershipChange, { members }: MembershipState): MemberChangeError | undefined {
  const others = members.filter(({ id }) => id !== change.id)
  const isAddition = change.kind === 'add'
  const startedCount = others.filter(({ name = '' }) => name !== '').length
  if ((isAddition && others.length === 1) || 2 * startedCount > others.length + Number(isAddition)) return undefined
  const hint = 'first start or remove the members that were added before'
  return new MemberChangeError('too-few-started', change, 'the members that have started would be no majority', hint)
}

/**
 * The voters after a change that can cost the majority; undefined for any other. A learner is promoted only while it
 * answers, which never costs it.
 */
export function votersAfter(
  change: LoggedMembershipChange,
  voters: readonly MemberId[],
): readonly MemberId[] | undefined {
  if (change.kind === 'add') return change.votesAtOnce === true ? [...voters, change.id] : undefined
  return change.kind === 'remove' && voters.includes(change.id) ? voters.filter((id) => id !== change.id) : undefined
}

/** Checks that the reachable voters keep a quorum. A new voter has not started yet. An unreachable one may always go. */
function checkAnswering(change: MembershipChange, { voters, silent }: MembershipState): MemberChangeError | undefined {
  const after = votersAfter(change, voters)
  if (after === undefined || silent.includes(change.id)) return undefined
  const down = after.filter((voter) => silent.includes(voter))
  if (2 * (down.length + Number(change.kind === 'add')) < after.length) return undefined
  const why = `it would leave the cluster without a majority: no answer from ${down.join(', ')}`
  return new MemberChangeError('too-few-answer', change, why, 'first repair or remove the members that do not answer')
}

/** A second voter would be needed for every write before it has started, so a sole voter adds it as a learner. */
export const withSafeRole = (change: MembershipChange, voters: readonly MemberId[]): MembershipChange =>
  change.kind === 'add' && change.votesAtOnce === true && voters.length === 1
    ? { ...change, votesAtOnce: false }
    : change

/** The membership as of the last applied entry, and the membership changes that local callers are waiting for. */
import type { Configuration, MemberId } from '@cluster/raft'
import { changeConfiguration, decodeChange, emptyConfiguration, membersOf } from '@cluster/raft/internal'
import type { SnapshotMetadata } from '../entry.ts'
import { memberRemovedError, NotCommitted } from '../errors.ts'
import {
  decodeInitialMembers,
  type InitialMember,
  initialConfiguration,
  singleMemberConfiguration,
} from '../founding.ts'
import { formatClusterIncarnation } from '../incarnation.ts'
import {
  decodeChangeRequest,
  type MembershipChange,
  type MembershipStore,
  toConfigurationChange,
} from '../member-changes.ts'
import { checkMembershipChange, withSafeRole } from '../membership-rules.ts'
import type { MembershipChangeOptions, ProposalFailure } from '../replica.ts'
import type { MembershipView } from '../transport/peers.ts'
import type { ApplyThreadDeps } from './context.ts'

type ChangeRequest = { readonly ticket: string; readonly change: MembershipChange; readonly timeMs: number }

const retryMs = 250
/** A member that applies its own removal runs this much longer, so that the client that asked for it gets an answer. */
const removedExitDelayMs = 1000

export class AppliedMembership {
  readonly #context: ApplyThreadDeps
  readonly #store: MembershipStore
  /** The callbacks of pending membership changes, by request ID. */
  readonly #waiting = new Map<string, (error: Error | undefined) => void>()
  #lastTicket = 0
  #configuration: Configuration = emptyConfiguration
  #incarnation: SnapshotMetadata['incarnation'] = null
  #lastAdditionIndex = 0
  #isRecovered = false
  #silent: readonly MemberId[] = []
  /** The member list and cluster identity last sent to the consensus thread, so that only changes are sent. */
  #published: string | undefined
  /** The applied index at which that list was last found to be current. */
  #publishedIndex: number | undefined

  constructor(context: ApplyThreadDeps, store: MembershipStore) {
    this.#context = context
    this.#store = store
  }

  get configuration(): Configuration {
    return this.#configuration
  }

  /** The fields that a snapshot stores for `restore`. */
  get snapshotFields(): Pick<SnapshotMetadata, 'configuration' | 'incarnation'> {
    return { configuration: this.#configuration, incarnation: this.#incarnation }
  }

  /** Voters and learners. */
  get members(): readonly MemberId[] {
    return membersOf(this.#configuration)
  }

  /** The index of the latest member addition. A snapshot sent to a follower must include it, to list that member. */
  get lastAdditionIndex(): number {
    return this.#lastAdditionIndex
  }

  /** Whether the consensus thread has received the members, and so has started Raft. */
  get isPublished(): boolean {
    return this.#published !== undefined
  }

  get view(): MembershipView {
    const { identity, pipeline } = this.#context
    const { memberId: self, clusterId, extra } = identity()
    const incarnation = this.#incarnation ?? undefined
    const log = { incarnation: extra || '0', origin: pipeline.origin }
    return { self, clusterId, incarnation, log, configuration: this.#configuration, ...this.#store.read(clusterId) }
  }

  /** Applies the bootstrap entry (index 1), which lists the initial members. */
  applyFounding(data: Uint8Array): void {
    this.#configuration = initialConfiguration(data, this.#context.identity().memberId)
    this.#store.found(decodeInitialMembers(data))
  }

  /** Derives the cluster's unique ID (incarnation) from the log's first command. Call it for each applied command. */
  noteCommand(origin: number, timeMs: number): void {
    if (this.#incarnation !== null) return
    this.#incarnation = formatClusterIncarnation(origin, timeMs)
    this.publish()
  }

  /** Applies a configuration entry. */
  applyChange(index: number, data: Uint8Array): void {
    const { identity, timers, fail } = this.#context
    const change = decodeChange(data)
    const requested = decodeChangeRequest(change)
    if (requested?.change.kind === 'force') {
      this.#configuration = singleMemberConfiguration(requested.change.id)
      this.#incarnation = requested.change.incarnation
      this.#store.change(requested.change, index)
      return
    }
    const after = changeConfiguration(this.#configuration, change)
    if (after.ok) {
      this.#configuration = after.value
      if (requested?.change.kind === 'add') this.#lastAdditionIndex = index
      if (requested !== undefined) this.#store.change(requested.change, index)
      this.publish()
    }
    if (requested === undefined) return
    this.#waiting.get(requested.ticket)?.(after.ok ? undefined : notCommitted('timeout'))
    // During log replay this member ignores its own removal, which a later `--force-new-cluster` entry may undo.
    if (this.#isRecovered && requested.change.kind === 'remove' && requested.change.id === identity().memberId)
      timers.after(removedExitDelayMs, () => fail(memberRemovedError()))
  }

  noteSilent(members: readonly MemberId[]): void {
    this.#silent = members
  }

  /** Loads the membership from the metadata of a restored snapshot. */
  restore(head: SnapshotMetadata): void {
    this.#configuration = head.configuration
    this.#incarnation = head.incarnation
  }

  /** Sends the first member list to the consensus thread. That starts Raft, so it waits until the log is replayed. */
  finishRecovery(): void {
    this.#isRecovered = true
    this.publish()
  }

  /**
   * Sends the member list to the consensus thread if it has changed. If the ring is full, it returns false, and the next
   * call retries.
   */
  publish(): boolean {
    if (!this.#isRecovered) return false
    const { view } = this
    const key = `${view.incarnation} ${view.rendered}`
    if (key !== this.#published && this.#context.link.trySend({ type: 'membership', view })) this.#published = key
    return key === this.#published
  }

  /** Like `publish`, but renders the list only if entries have been applied since. A command can rename a member. */
  publishAt(appliedIndex: number): void {
    if (appliedIndex !== this.#publishedIndex && this.publish()) this.#publishedIndex = appliedIndex
  }

  /**
   * Proposes a change, and resolves when it is applied on this member.
   *
   * @throws NotCommitted, MemberChangeError
   */
  request(change: MembershipChange, options: MembershipChangeOptions = {}): Promise<void> {
    const { pipeline, timers, proposalTimeoutMs, time } = this.#context
    this.#lastTicket += 1
    const ticket = `${pipeline.origin}-${this.#lastTicket}`
    return new Promise((resolve, reject) => {
      const settle = (error: Error | undefined): void => {
        cancel()
        this.#waiting.delete(ticket)
        if (error === undefined) resolve()
        else reject(error)
      }
      const cancel = timers.after(proposalTimeoutMs, () => settle(notCommitted('timeout')))
      this.#waiting.set(ticket, settle)
      this.#propose({ ticket, change, timeMs: time.nowMs() }, options)
    })
  }

  /** Fails all pending requests. */
  stop(): void {
    for (const settle of this.#waiting.values()) settle(notCommitted('stopped'))
  }

  /** Validates and proposes a membership change repeatedly, because the leader may be dead or busy with another one. */
  #propose(request: ChangeRequest, options: MembershipChangeOptions): void {
    const { link, timers, membershipPolicy, appliedIndex } = this.#context
    const { ticket } = request
    const change = options.isForced ? request.change : withSafeRole(request.change, this.#configuration.voters)
    const state = { ...this.view, voters: this.#configuration.voters, silent: this.#silent }
    const refusal = checkMembershipChange(change, state, { ...membershipPolicy, ...options })
    if (refusal !== undefined) {
      this.#waiting.get(ticket)?.(refusal)
      return
    }
    const checked = { ...request, change, checkedIndex: appliedIndex(), isForced: options.isForced }
    link.send({ type: 'propose-change', change: toConfigurationChange(checked) })
    timers.after(retryMs, () => {
      const settle = this.#waiting.get(ticket)
      if (settle === undefined) return
      // Stop retrying if the change is already in effect, through another caller's request or a snapshot.
      const isAdded = change.kind === 'add' && this.#lists(change)
      const isRemoved = change.kind === 'remove' && this.view.removed.includes(change.id)
      const isPromoted = change.kind === 'promote' && this.#configuration.voters.includes(change.id)
      if (isAdded || isRemoved || isPromoted) settle(undefined)
      else if (options.caller?.isGone) settle(notCommitted('aborted'))
      else this.#propose(request, options)
    })
  }

  #lists({ id, peerUrls }: InitialMember): boolean {
    return this.view.members.some((member) => member.id === id && member.peerUrls.join() === peerUrls.join())
  }
}

const notCommitted = (failure: ProposalFailure): Error => new NotCommitted('a membership change', failure)

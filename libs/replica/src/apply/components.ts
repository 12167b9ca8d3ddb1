/** Constructs the components of the apply thread and connects them. replica-loop.ts drives them. */
import { createClusterTime } from '../cluster-time.ts'
import { memberRemovedError } from '../errors.ts'
import { noClusterTimeProblem, slowDiskProblem } from '../problems.ts'
import type { OpenedLogState } from '../threads/messages.ts'
import { Applier } from './applier.ts'
import { ClockSkews } from './clock-skews.ts'
import { ConsensusThreadSender } from './consensus-link.ts'
import { ReplicaHealth } from './health.ts'
import { AppliedMembership } from './membership.ts'
import { ProposalQueue } from './proposals.ts'
import { LinearizableReadQueue } from './reads.ts'
import type { ReplicaOptions } from './replica-options.ts'
import { SnapshotManager } from './snapshots.ts'
import { ClusterClockSync } from './time-exchange.ts'

/** Lets the components of the apply thread see and change the replica's lifecycle state. */
export type ReplicaLifecycle = {
  readonly identity: () => OpenedLogState['identity']
  readonly isLeader: () => boolean
  readonly isServing: () => boolean
  readonly hasEnded: () => boolean
  readonly fail: (error: Error) => void
}

export type ApplyThreadComponents<Command, Outcome> = ReturnType<typeof createApplyThreadComponents<Command, Outcome>>

/** A member that applies its own removal runs this much longer, so that the client that asked for it gets an answer. */
const removedExitDelayMs = 1000

export function createApplyThreadComponents<Command, Outcome>(
  options: ReplicaOptions<Command, Outcome>,
  { identity, isLeader, isServing, hasEnded, fail }: ReplicaLifecycle,
) {
  const { machine, codec, pipeline, clock, timers, log, proposalTimeoutMs: timeoutMs } = options
  const { origin } = pipeline
  const link = new ConsensusThreadSender(pipeline.sender, timers)
  const time = createClusterTime(clock)
  const health = new ReplicaHealth({
    ...options,
    content: machine.content,
    hasRoom: () => pipeline.hasRoom,
    isServing,
    onDiverged: fail,
  })
  const membership = new AppliedMembership({
    store: options.membership,
    link,
    timers,
    identity,
    origin,
    timeoutMs,
    policy: options.membershipPolicy,
    appliedIndex: (): number => applier.index,
    nowMs: time.nowMs,
    onRemoved: () => timers.after(removedExitDelayMs, () => fail(memberRemovedError())),
  })
  const electorate = { self: () => identity().memberId, voters: () => membership.configuration.voters }
  const clockOffsetMs = options.clockReset?.offsetMs ?? (() => 0)
  const skews = new ClockSkews({ clock, nowMs: time.nowMs, ...electorate })
  const timeExchange = new ClusterClockSync({
    time,
    origin,
    clock,
    clockOffsetMs,
    timers,
    isLeader,
    ...electorate,
    send: (request) => link.trySend({ type: 'clock-request', request }),
    onWaiting: () => health.problems.note(noClusterTimeProblem),
  })
  const proposals = new ProposalQueue<Command, Outcome>({
    pipeline,
    codec,
    limits: options.waitingLimits,
    timers,
    log,
    nowMs: time.nowMs,
    entryBytesMax: options.entryBytesMax,
    timeoutMs,
    // A slow commit is blamed on the disk only for a single member; with several, the network may be the cause.
    onSlow: () => health.problems.note(membership.members.length === 1 ? slowDiskProblem : {}),
    onFailed: health.noteFailedProposal,
  })
  const reads = new LinearizableReadQueue({
    link,
    timers,
    monotonicMs: () => clock.monotonicMs(),
    log,
    timeoutMs,
    countMax: options.waitingLimits.waitingWritesMax,
  })
  const applier = new Applier({
    machine,
    codec,
    proposals,
    membership,
    origin,
    time,
    onCommand: (index, number, timeMs) => {
      const isDue = health.hashes.isDue(number, timeMs)
      if (isDue && membership.isPublished && membership.members.length > 1) health.hashes.begin(index)
    },
  })
  const snapshots = new SnapshotManager({
    machine,
    snapshots: options.snapshots,
    limits: options.snapshotLimits,
    link,
    clock,
    timers,
    log,
    // An unconfirmed wall clock must not get into a snapshot: every member that restores it would jump to that time.
    nowMs: () => timeExchange.provedMs,
    membership: () => membership.snapshotFields,
    measured: health.metrics.snapshotEnded,
    appliedIndex: () => applier.index,
    minimumIndex: () => membership.lastAdditionIndex,
    hasEnded,
  })
  return { link, time, timeExchange, skews, clockOffsetMs, health, membership, proposals, reads, applier, snapshots }
}

/** Constructs the components of the apply thread and connects them. replica-loop.ts drives them. */
import { createClusterTime } from '../cluster-time.ts'
import type { Renewal } from '../consensus/lease-messages.ts'
import { noClusterTimeProblem, slowDiskProblem } from '../problems.ts'
import { Applier } from './applier.ts'
import { ClockSkewTracker } from './clock-skews.ts'
import { ConsensusThreadSender } from './consensus-link.ts'
import type { ApplyThreadDeps, ReplicaLifecycle } from './context.ts'
import { ReplicaHealth } from './health.ts'
import { LeaseTracker } from './leases.ts'
import { AppliedMembership } from './membership.ts'
import { ProposalQueue } from './proposals.ts'
import { LinearizableReadQueue } from './reads.ts'
import type { ReplicaOptions } from './replica-options.ts'
import { SnapshotManager } from './snapshots.ts'
import { ClusterClockSync } from './time-exchange.ts'

/** One client can have thousands of renewals pending. A full round takes the leader's consensus thread a few milliseconds. */
const renewalLimits = { countMax: 262_144, roundSizeMax: 4096 }

export type ApplyThreadComponents<Command, Outcome> = ReturnType<typeof createApplyThreadComponents<Command, Outcome>>

export function createApplyThreadComponents<Command, Outcome>(
  options: ReplicaOptions<Command, Outcome>,
  lifecycle: ReplicaLifecycle,
) {
  const { machine, codec, pipeline, clock, timers, log, proposalTimeoutMs: timeoutMs } = options
  const link = new ConsensusThreadSender(pipeline.sender, timers)
  const time = createClusterTime(clock)
  const clockOffsetMs = options.clockReset?.offsetMs ?? (() => 0)
  const context: ApplyThreadDeps = {
    ...options,
    ...lifecycle,
    link,
    time,
    clockOffsetMs,
    appliedIndex: () => applier.index,
    voters: () => membership.configuration.voters,
  }
  const health = new ReplicaHealth(context)
  const membership = new AppliedMembership(context, options.membership)
  const skews = new ClockSkewTracker(context)
  const timeExchange = new ClusterClockSync(context, () => health.problems.note(noClusterTimeProblem))
  const proposals = new ProposalQueue<Command, Outcome>({
    ...context,
    codec,
    // A slow commit is blamed on the disk only for a single member; with several, the network may be the cause.
    onSlow: () => health.problems.note(membership.members.length === 1 ? slowDiskProblem : {}),
    onFailed: health.noteFailedProposal,
  })
  const readOptions = {
    timers,
    monotonicMs: () => clock.monotonicMs(),
    log,
    timeoutMs,
    countMax: options.waitingLimits.waitingWritesMax,
  }
  const reads = new LinearizableReadQueue({ ...readOptions, startRound: () => link.send({ type: 'read-index' }) })
  const renewals = new LinearizableReadQueue<Renewal, number>({
    ...readOptions,
    ...renewalLimits,
    startRound: (batch) => link.send({ type: 'renew-leases', renewals: batch.map(({ request }) => request) }),
  })
  const leases = new LeaseTracker({ ...context, codec, takeLeases: options.takeLeases })
  const applier = new Applier({
    machine,
    codec,
    proposals,
    membership,
    origin: pipeline.origin,
    time,
    onCommand: (index, number, timeMs) => {
      const isDue = health.hashes.isDue(number, timeMs)
      if (isDue && membership.isPublished && membership.members.length > 1) health.hashes.begin(index)
    },
  })
  const snapshots = new SnapshotManager({
    ...context,
    membership,
    // A snapshot stores only a time that the cluster has agreed on: a wrong local clock would spread to every restorer.
    nowMs: () => timeExchange.provedMs,
    measured: health.metrics.snapshotEnded,
  })
  return {
    link,
    time,
    timeExchange,
    skews,
    clockOffsetMs,
    health,
    membership,
    proposals,
    reads,
    renewals,
    leases,
    applier,
    snapshots,
  }
}

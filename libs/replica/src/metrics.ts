/** The metrics of the replica, and their names. */
import type { Meter } from '@cluster/prelude'
import type { ProposalFailure } from './replica.ts'

export type ReplicaMetrics = ReturnType<typeof createReplicaMetrics>

type Gauges = Readonly<Record<'appliedIndex' | 'term' | 'pending' | 'problems', number>> & {
  readonly hasRoom: boolean
  /** Undefined if the delay is not measured. */
  readonly loopDelaySeconds: number | undefined
}

export function createReplicaMetrics(meter: Meter, prefix: string) {
  const flushSeconds = meter.histogram(`${prefix}_log_flush_seconds`, 'How long one fdatasync of the log took')
  const batchEntries = meter.histogram(`${prefix}_log_batch_entries`, 'Entries made durable by one flush')
  const snapshotSeconds = meter.histogram(`${prefix}_snapshot_seconds`, 'How long a snapshot took', ['outcome'])
  const failures = meter.counter(`${prefix}_proposals_failed_total`, 'Proposals that were not applied in time', [
    'reason',
  ])
  // Without a first value of 0, Prometheus' `rate` would miss the first failure.
  failures.add({ reason: 'timeout' }, 0)
  const applied = meter.gauge(`${prefix}_applied_index`, 'The last applied entry of the log')
  const term = meter.gauge(`${prefix}_term`, 'The term of the last applied entry')
  const pending = meter.gauge(`${prefix}_pending_proposals`, 'Proposals that wait for the log')
  const problems = meter.gauge(`${prefix}_problems`, 'Problems that the status of this member names')
  const room = meter.gauge(`${prefix}_disk_has_room`, '1 while the disk has room for writes of clients')
  const delay = meter.gauge(`${prefix}_loop_delay_seconds`, 'The longest delay of the event loop in the last second')
  return {
    flushed: (seconds: number, entries: number) => {
      flushSeconds.observe(seconds)
      batchEntries.observe(entries)
    },
    snapshotEnded: (outcome: 'written' | 'failed', seconds: number) => snapshotSeconds.observe(seconds, { outcome }),
    proposalFailed: (reason: ProposalFailure) => failures.add({ reason }),
    /** Sets the gauges. Called once a second. */
    state: (state: Gauges) => {
      applied.set(state.appliedIndex)
      term.set(state.term)
      pending.set(state.pending)
      problems.set(state.problems)
      room.set(state.hasRoom ? 1 : 0)
      if (state.loopDelaySeconds !== undefined) delay.set(state.loopDelaySeconds)
    },
  }
}

/** Compacts the history without a client: etcd's `--auto-compaction-mode` and `--auto-compaction-retention`. */
import type { Logger } from '@cluster/prelude'
import type { Timers } from '@cluster/replica/internal'
import type { Replica } from '../replica/replica.ts'

/** How much history to keep: that of a time, or a number of revisions. */
export type AutoCompaction =
  | { readonly mode: 'periodic'; readonly retentionMs: number }
  | { readonly mode: 'revision'; readonly retentionRevisions: number }

/** `sample` is called every `intervalMs` with the store's revision, and returns a revision if a compaction is due. */
type Schedule = { readonly intervalMs: number; readonly sample: (revision: number) => number | undefined }

const hourMs = 3_600_000
const samplesPerCompaction = 10

/** etcd's schedules: every five minutes by revision; by time, once in each period, and at least once an hour. */
export function createCompactionSchedule(policy: AutoCompaction, startRevision: number): Schedule {
  if (policy.mode === 'revision')
    return { intervalMs: 300_000, sample: (revision) => revision - policy.retentionRevisions }
  const intervalMs = Math.min(policy.retentionMs, hourMs) / samplesPerCompaction
  const retainedCount = Math.ceil(policy.retentionMs / intervalMs - 1e-9)
  const samples = [startRevision]
  let expiredCount = 0
  return {
    intervalMs,
    sample: (revision) => {
      samples.push(revision)
      if (samples.length <= retainedCount) return undefined
      const expired = samples.shift()
      return expiredCount++ % samplesPerCompaction === 0 ? expired : undefined
    },
  }
}

/** Every member takes samples, so that a new leader continues the schedule. Returns a function that stops it. */
export function startAutoCompaction(policy: AutoCompaction, replica: Replica, timers: Timers, log: Logger): () => void {
  const { store } = replica.v3
  const { intervalMs, sample } = createCompactionSchedule(policy, store.revision)
  const tick = (): void => {
    cancel = timers.after(intervalMs, tick)
    const revision = sample(store.revision)
    // Revision 1 is that of an empty store, which has nothing to compact.
    if (revision === undefined || revision <= Math.max(1, store.compactRevision) || !replica.status.isLeader) return
    replica.v3.submit({ kind: 'compact', revision }, (outcome) => {
      if (outcome.kind === 'compact') log.info('history compacted', { revision })
      else
        log.warn('history not compacted', {
          revision,
          reason: outcome.kind === 'failed' ? outcome.failure : outcome.code,
        })
    })
  }
  let cancel = timers.after(intervalMs, tick)
  return () => cancel()
}

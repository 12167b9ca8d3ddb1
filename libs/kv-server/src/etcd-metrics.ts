/** The metrics that dashboards and alert rules for etcd 3 read, under etcd's names. */
import type { Meter } from '@cluster/prelude'
import { etcdVersion } from './defaults.ts'
import type { Replica } from './replica/replica.ts'

/** The replica's metrics that etcd has too. */
const etcdNames: Readonly<Record<string, string>> = {
  kv_log_flush_seconds: 'etcd_disk_wal_fsync_duration_seconds',
  kv_pending_proposals: 'etcd_server_proposals_pending',
  kv_proposals_failed_total: 'etcd_server_proposals_failed_total',
}

export const hasLeaderGauge = ['etcd_server_has_leader', '1 while this member knows a leader'] as const

/** Returns a meter that also records those metrics under etcd's names. */
export function withEtcdNames(meter: Meter): Meter {
  const each = <Metric>(
    declare: (...args: Parameters<Meter['gauge']>) => Metric,
    ...[name, ...rest]: Parameters<Meter['gauge']>
  ) => [name, etcdNames[name]].flatMap((one) => (one === undefined ? [] : [declare(one, ...rest)]))
  return {
    counter: (...declaration) => {
      const all = each(meter.counter, ...declaration)
      return {
        add: (...args) => {
          for (const one of all) one.add(...args)
        },
      }
    },
    gauge: (...declaration) => {
      const all = each(meter.gauge, ...declaration)
      return {
        set: (...args) => {
          for (const one of all) one.set(...args)
        },
      }
    },
    histogram: (...declaration) => {
      const all = each(meter.histogram, ...declaration)
      return {
        observe: (...args) => {
          for (const one of all) one.observe(...args)
        },
      }
    },
  }
}

/** Returns the listener for the replica's changes of leader. */
export function countLeaderChanges(meter: Meter): (leaderId: string | undefined) => void {
  const changes = meter.counter('etcd_server_leader_changes_seen_total', 'New leaders that this member has seen')
  changes.add({}, 0)
  return (leaderId) => changes.add({}, Number(leaderId !== undefined))
}

/** Returns a function that updates the metrics of the member's state. Call it every second, and before a scrape. */
export function createStateMetrics(meter: Meter, replica: Replica): () => void {
  const { store, quotaBytes } = replica.v3
  const gauges: readonly (readonly [name: string, help: string, read: () => number | boolean])[] = [
    [...hasLeaderGauge, () => replica.status.leaderId !== undefined],
    ['etcd_server_is_leader', '1 while this member leads', () => replica.status.isLeader],
    [
      'etcd_server_is_learner',
      '1 while this member does not vote',
      () => !replica.status.voters.includes(replica.status.memberId),
    ],
    ['etcd_server_quota_backend_bytes', 'The quota of the keys of both APIs', () => quotaBytes],
    [
      'etcd_mvcc_db_total_size_in_bytes',
      'Memory allocated for the keys of both APIs',
      () => store.stats.sizeBytes + replica.store.sizeInUseBytes,
    ],
    [
      'etcd_mvcc_db_total_size_in_use_in_bytes',
      'The part of it that counts toward the quota',
      () => store.sizeInUseBytes + replica.store.sizeInUseBytes,
    ],
    ['etcd_debugging_mvcc_current_revision', 'The revision of the v3 keyspace', () => store.revision],
    [
      'etcd_debugging_mvcc_compact_revision',
      'The revision of the last compaction',
      () => Math.max(0, store.compactRevision),
    ],
    // etcd's names for these end in `_total`, which Prometheus reserves for counters.
    ['kv_mvcc_keys', 'Keys in the v3 keyspace', () => store.stats.keys],
    ['kv_mvcc_leases', 'Leases of the v3 API', () => store.leases.size],
    ['kv_mvcc_watchers', 'Watchers of the v3 API', () => store.stats.watchers],
    ['kv_mvcc_slow_watchers', 'Watchers that are catching up from the history', () => store.stats.slowWatchers],
  ]
  const declared = gauges.map(([name, help, read]) => [meter.gauge(name, help), read] as const)
  const applied = meter.counter('etcd_server_proposals_applied_total', 'The last applied entry of the log')
  meter
    .gauge('etcd_server_version', 'The etcd release whose API is served', ['server_version'])
    .set(1, { server_version: etcdVersion })
  let countedIndex = 0
  return () => {
    for (const [gauge, read] of declared) gauge.set(Number(read()))
    applied.add({}, replica.appliedIndex - countedIndex)
    countedIndex = replica.appliedIndex
  }
}

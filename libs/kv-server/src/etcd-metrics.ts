/** The metrics that dashboards and alert rules for etcd 3 read, under etcd's names. */
import type { Counter, Meter } from '@cluster/prelude'
import { etcdVersion } from './defaults.ts'
import type { Replica } from './replica/replica.ts'

/** The replica's metrics that etcd has too. */
const etcdNames: Readonly<Record<string, readonly string[]>> = {
  // The log is the only file that a commit waits for, so it also stands for etcd's backend.
  kv_log_flush_seconds: ['etcd_disk_wal_fsync_duration_seconds', 'etcd_disk_backend_commit_duration_seconds'],
  kv_pending_proposals: ['etcd_server_proposals_pending'],
  kv_proposals_failed_total: ['etcd_server_proposals_failed_total'],
}

/** etcd's names for these gauges end in `_total`, which Prometheus reserves for counters. */
const debuggingNames: Readonly<Record<string, string>> = {
  kv_mvcc_keys: 'mvcc_keys_total',
  kv_mvcc_watchers: 'mvcc_watcher_total',
  kv_mvcc_slow_watchers: 'mvcc_slow_watcher_total',
}

export const hasLeaderGauge = ['etcd_server_has_leader', '1 while this member knows a leader'] as const

/** Returns a meter that also records those metrics under etcd's names. */
export function withEtcdNames(meter: Meter): Meter {
  const each = <Metric>(
    declare: (...args: Parameters<Meter['gauge']>) => Metric,
    ...[name, ...rest]: Parameters<Meter['gauge']>
  ) => [name, ...(etcdNames[name] ?? [])].map((one) => declare(one, ...rest))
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
export function createStateMetrics(
  meter: Meter,
  replica: Replica,
  { hasDebuggingGauges = false }: { readonly hasDebuggingGauges?: boolean | undefined },
): () => void {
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
    ['kv_mvcc_keys', 'Keys in the v3 keyspace', () => store.stats.keys],
    ['kv_mvcc_leases', 'Leases of the v3 API', () => store.leases.size],
    ['kv_mvcc_watchers', 'Watchers of the v3 API', () => store.stats.watchers],
    ['kv_mvcc_slow_watchers', 'Watchers that are catching up from the history', () => store.stats.slowWatchers],
  ]
  const debugging = gauges.flatMap(([name, ...rest]) =>
    hasDebuggingGauges && name in debuggingNames ? [[`etcd_debugging_${debuggingNames[name]}`, ...rest] as const] : [],
  )
  const declared = [...gauges, ...debugging].map(([name, help, read]) => [meter.gauge(name, help), read] as const)
  const counters = [
    ['etcd_server_proposals_applied_total', 'The last applied entry of the log', () => replica.appliedIndex],
    [
      'etcd_server_proposals_committed_total',
      'The last committed entry of the log',
      () => Math.max(replica.appliedIndex, replica.status.network.commitIndex),
    ],
    ['etcd_mvcc_put_total', 'Keys of the v3 API that were written', () => store.stats.puts],
    ['etcd_mvcc_delete_total', 'Keys of the v3 API that were deleted', () => store.stats.deletes],
  ] as const
  const totals = counters.map(([name, help, read]) => [followTotal(meter.counter(name, help)), read] as const)
  meter
    .gauge('etcd_server_version', 'The etcd release whose API is served', ['server_version'])
    .set(1, { server_version: etcdVersion })
  meter
    .gauge('etcd_cluster_version', 'Its major and minor version', ['cluster_version'])
    .set(1, { cluster_version: etcdVersion.replace(/\.\d+$/, '') })
  const updatePeers = createPeerMetrics(meter, replica)
  return () => {
    for (const [gauge, read] of declared) gauge.set(Number(read()))
    for (const [set, read] of totals) set(read())
    updatePeers()
  }
}

/** Only a leader measures round trips, by its heartbeats. */
function createPeerMetrics(meter: Meter, replica: Replica): () => void {
  const counter = (name: string, help: string, label: string) =>
    followTotal(meter.counter(`etcd_network_peer_${name}_total`, help, [label]), label)
  const sent = counter('sent_bytes', 'Bytes of the messages to a member', 'To')
  const failures = counter('sent_failures', 'Messages to a member that were dropped without a connection', 'To')
  const received = counter('received_bytes', 'Bytes of the messages from a member', 'From')
  const roundTrips = meter.histogram('etcd_network_peer_round_trip_time_seconds', 'The round trips of heartbeats', [
    'To',
  ])
  const answeredBefore = new Map<string, number>()
  return () => {
    const { network, followers } = replica.status
    for (const [member, { sentBytes, sendFailures, receivedBytes }] of Object.entries(network.peers)) {
      sent(sentBytes, member)
      failures(sendFailures, member)
      received(receivedBytes, member)
    }
    for (const [member, { answered, latestMs }] of Object.entries(followers)) {
      if (answered > 0 && answered !== answeredBefore.get(member)) roundTrips.observe(latestMs / 1000, { To: member })
      answeredBefore.set(member, answered)
    }
  }
}

/** Returns a function that raises a counter to a total that is kept elsewhere. */
function followTotal(counter: Counter, labelName?: string): (total: number, label?: string) => void {
  const counted = new Map<string, number>()
  return (total, label = '') => {
    const before = counted.get(label)
    if (before !== undefined && total <= before) return
    counter.add(labelName === undefined ? {} : { [labelName]: label }, total - (before ?? 0))
    counted.set(label, total)
  }
}

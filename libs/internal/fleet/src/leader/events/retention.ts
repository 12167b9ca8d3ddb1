/** Decides which logs the leader deletes. The keys have no TTL, because many leases would load the store. Pure. */

import { lastTimeOf } from '@cluster/fleet-api'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { type EventSubject, eventLimits } from '../../registry/event-codec.ts'
import type { StoredEventLog } from '../../registry/event-store.ts'

const orphanAgeMsMax = 14 * 86_400_000
/** The leader deletes down to this size, which leaves room for the writes until it looks again. */
const keptBytesMax = eventLimits.totalBytesMax * 0.85

/** The logs whose subject is gone and whose last event is 14 days old, and the oldest ones if all are too large. */
export function planRetention(logs: readonly StoredEventLog[], view: ClusterView, nowMs: number) {
  const newestFirst = logs
    .map((log) => ({ log, lastMs: Math.max(0, ...log.events.map(lastTimeOf)) }))
    .sort((one, other) => other.lastMs - one.lastMs)
  const expired: StoredEventLog[] = []
  let [keptBytes, isFull] = [0, false]
  for (const { log, lastMs } of newestFirst) {
    isFull ||= keptBytes + log.sizeBytes > keptBytesMax
    if (isFull || (nowMs - lastMs > orphanAgeMsMax && !exists(log, view))) expired.push(log)
    else keptBytes += log.sizeBytes
  }
  return { expired: expired.reverse(), keptBytes }
}

function exists({ subjectKind, subject }: EventSubject, { units, unreadableUnits, records }: ClusterView): boolean {
  switch (subjectKind) {
    case 'unit':
      return units.has(subject) || unreadableUnits.has(subject)
    case 'application':
      return records.application.has(subject)
    case 'machine':
      return records.machineRecord.has(subject)
    case 'cluster':
      return true
  }
}

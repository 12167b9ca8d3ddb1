/**
 * What a member reports about the quota. A refused write of v2 raises no alarm, so the reports follow from the size of
 * the stores: they appear on every member, outlast a restart, and cannot be caused by one oversized request.
 */
import type { MvccReplica } from './mvcc-replica.ts'

/** With less room than this, the store refuses ordinary small writes. */
const smallWriteBytes = 4096
/** Of the default quota, this share is more than the largest write, so the problem appears before the first refusal. */
const lowShare = 0.01

/** Whether the store is unhealthy, because even small writes do not fit. */
export const isQuotaUsedUp = (v3: MvccReplica): boolean => v3.freeBytes() < smallWriteBytes

/** The member's problems with the quota, by topic. */
export function findQuotaProblems(v3: MvccReplica): Readonly<Record<string, string>> {
  const problems: Record<string, string> = {}
  if (isQuotaUsedUp(v3) || v3.freeBytes() < v3.quotaBytes * lowShare)
    problems['quota'] =
      'the store has used up its quota, or nearly: writes that do not fit are refused; delete keys, or compact the v3 history'
  if (v3.store.alarms.some(({ type }) => type === 'no-space'))
    problems['alarm'] =
      'the NOSPACE alarm is active: v3 writes are refused; make room within the quota, then run "kvctl v3 alarm disarm"'
  return problems
}

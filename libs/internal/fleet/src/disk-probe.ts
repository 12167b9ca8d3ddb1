/**
 * An idle member of the store does not flush, so a fault of its disk shows only after a write. A decision that takes a
 * member away reads the others' health through `listProbedMembers`.
 *
 * @see docs/decisions/046-renewals-in-memory.md
 */

import { canAcknowledge, type FleetStoreMember, failureTolerance } from '@cluster/fleet-api'
import type { Clock } from '@cluster/prelude'

/** The part of `StoreMembers` that tells the members' health. */
export type MemberHealthSource = {
  readonly list: () => Promise<readonly FleetStoreMember[]>
  readonly probeDisks?: (() => Promise<boolean>) | undefined
  readonly gateways?: (() => readonly string[]) | undefined
}

/** A member reports a stall when a flush has taken five seconds. */
const stallMs = 6000
const pollMs = 200

/** Makes a write, and lists the members when each voter has applied it, is down, or has had the time to report a stall. */
export async function listProbedMembers(
  { list, probeDisks }: MemberHealthSource,
  clock: Pick<Clock, 'sleep'>,
): Promise<readonly FleetStoreMember[]> {
  if (probeDisks === undefined) return await list()
  const done = new AbortController()
  const progress = { isWritten: false, isLate: false }
  void clock.sleep(stallMs, done.signal).then(() => Object.assign(progress, { isLate: true }))
  void probeDisks().then((isWritten) => Object.assign(progress, { isWritten }))
  // Under load, the members are rarely all up to date at the same moment.
  const upToDate = new Set<string>()
  try {
    for (;;) {
      await clock.sleep(pollMs)
      const { isWritten, isLate } = progress
      const members = await list()
      for (const { id, behind } of members) if (isWritten && behind === 0) upToDate.add(id)
      const isSettled = members.every((member) => !member.votes || !canAcknowledge(member) || upToDate.has(member.id))
      if (isSettled || isLate || failureTolerance(members) < 0) return members
    }
  } finally {
    done.abort()
  }
}

/** Returns a function that starts a probe without waiting for it, at most once in `everyMs`. */
export function createDiskProbeStarter(
  store: MemberHealthSource | undefined,
  everyMs: number,
  clock: Pick<Clock, 'monotonicMs'>,
): () => void {
  let dueMs = Number.NEGATIVE_INFINITY
  return () => {
    if (clock.monotonicMs() < dueMs) return
    dueMs = clock.monotonicMs() + everyMs
    void store?.probeDisks?.()
  }
}

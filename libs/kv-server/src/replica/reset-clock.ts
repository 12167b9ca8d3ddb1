/** Corrects the clock that the members share for TTLs, after it has diverged from the true time. */
import { KvServerError } from '../errors.ts'
import { clockOffsetCommand } from './clock-offset.ts'
import { proposeAndWait } from './commit.ts'
import type { Replica } from './replica.ts'

/**
 * Resets the cluster's clock to the wall clocks of a majority of members. This changes the expiration times in
 * responses, and the time used after a restart of all members. Every key keeps its remaining TTL.
 *
 * @returns by how many milliseconds the time has moved; negative if it was ahead
 * @throws KvServerError `kv-server/clocks-disagree`, `kv-server/not-committed`
 */
export async function resetClock(replica: Replica): Promise<number> {
  const majorityMs = replica.majorityClockOffsetMs()
  if (majorityMs === undefined) {
    throw new KvServerError('kv-server/clocks-disagree', 'no majority of the members agrees on the time', {
      hint: 'set their clocks, start the members that are down, and try again',
    })
  }
  const [beforeMs, offsetMs] = [replica.clockOffsetMs(), Math.round(majorityMs)]
  await proposeAndWait(replica, clockOffsetCommand(offsetMs))
  return offsetMs - beforeMs
}

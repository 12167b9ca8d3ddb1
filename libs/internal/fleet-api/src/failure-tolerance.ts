/** The store's quorum arithmetic, which fleetd and its clients share. */
import type { FleetStoreMember } from './schema.ts'

/** Whether a member answers, and can acknowledge entries. */
export const canAcknowledge = ({ behind, stall }: FleetStoreMember): boolean =>
  behind !== undefined && stall === undefined

/** How many more voters may fail before quorum is lost. Without a quorum it is negative: how many have to return. */
export function failureTolerance(members: readonly FleetStoreMember[]): number {
  const voters = members.filter(({ votes }) => votes)
  const quorum = Math.floor(voters.length / 2) + 1
  const working = voters.filter(canAcknowledge).length
  if (working >= quorum) return working - quorum
  // Without a quorum the healthy members have no leader either, and need no repair.
  return Math.min(working + voters.filter(({ stall }) => stall === 'no-leader').length - quorum, -1)
}

/**
 * Whether so many voters are silent that they could have a quorum among themselves. A negative failure tolerance then
 * says only that no change is possible from the machine that has answered.
 */
export function isQuorumUnknown(members: readonly FleetStoreMember[]): boolean {
  const voters = members.filter(({ votes }) => votes)
  return 2 * voters.filter(({ behind }) => behind === undefined).length > voters.length
}

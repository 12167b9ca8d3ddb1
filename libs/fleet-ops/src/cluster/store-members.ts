/** The members of the store inside fleetd: finding them by name, and waiting for a change of membership. */
import type { FleetStoreMember, FleetStoreMembership } from '@cluster/fleet-api'
import { isClusterError } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { poll } from '../wait/poll.ts'
import { findMachine } from './find-machine.ts'
import { hostNames, type MachinesById } from './machine-label.ts'

/**
 * Yields the store's membership twice a second, until the caller stops iterating.
 *
 * @param retries whether to tolerate errors for 30 s, as while fleetd restarts or the store elects a leader
 * @throws FleetApiError
 */
export const pollStoreMembership = (
  context: OpsContext,
  { retries, timeoutMs }: { readonly retries: boolean; readonly timeoutMs: number | undefined },
): AsyncIterable<FleetStoreMembership> =>
  poll<FleetStoreMembership>(context, {
    async *attempt() {
      yield await context.fleet.store(context.signal)
      return false
    },
    isRetryable: (error) => retries && isClusterError(error),
    firstPauseMs: 500,
    pauseMsMax: 500,
    timeoutMs,
  })

/** Finds store members by name, ID, address or peer URL. This also works for members whose machines are down. */
export function findStoreMembers(
  wanted: string,
  { members }: FleetStoreMembership,
  machines: MachinesById,
): readonly FleetStoreMember[] {
  const machine = findMachine(wanted, machines)
  const words = machine.ok ? [wanted, machine.value.id, machine.value.primaryIp] : [wanted]
  const claimed = machine.ok ? hostNames(machine.value) : []
  return members.filter(({ id, name, peerUrls }) => {
    // A machine chooses its host name, so that does not count for a member that is named after a machine's ID.
    const known = /^[\da-f]{32}$/.test(name) ? words : [...words, ...claimed]
    const places = peerUrls.flatMap((url) => [url, new URL(url).host, new URL(url).hostname.replace(/^\[|\]$/g, '')])
    const isBeginning = /^[\da-f]{4,}$/.test(wanted) && name.startsWith(wanted)
    return isBeginning || [id, name, ...places].some((one) => one !== '' && known.includes(one))
  })
}

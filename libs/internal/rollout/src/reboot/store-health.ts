/** Decides whether the store can do without a machine. */
import type { Wait } from '../facts/wait.ts'

/** A member of the store, as the reboot planner sees it. */
export type ObservedStoreMember = {
  readonly name: string
  /** The machines that it may run on: none if it is outside the cluster, several if its address is ambiguous. */
  readonly machines: readonly string[]
  readonly votes: boolean
  /** It answers, can commit, has caught up, and its machine is not shutting down. */
  readonly isHealthy: boolean
}

export type StoreQuestion = {
  readonly machine: string
  /** The other machines that hold a slot. */
  readonly holders: readonly string[]
  /** `--force`: unhealthy members do not count, as long as the others are a majority. */
  readonly isForced: boolean
}

/**
 * Why the store does not allow the machine's reboot now. Its own member need not be healthy. A store of one or two
 * members allows it, although it loses its quorum: waiting would never help.
 *
 * @param members `undefined` if they cannot be read
 */
export function storeObjection(
  members: readonly ObservedStoreMember[] | undefined,
  { machine, holders, isForced }: StoreQuestion,
): Wait | undefined {
  if (members === undefined) return isForced ? undefined : { kind: 'store-unreadable' }
  const own = members.filter(({ machines }) => machines.includes(machine))
  // If several members may be its own, each of them may also be another machine's.
  const isAmbiguous = own.length > 1 && own.some(({ machines }) => machines.length > 1)
  const others = isAmbiguous ? members : members.filter((member) => !own.includes(member))
  const holdsSlot = ({ machines }: ObservedStoreMember): boolean => machines.some((id) => holders.includes(id))
  const rebooting = own.length > 0 ? others.find(holdsSlot) : undefined
  if (rebooting !== undefined) return { kind: 'store-member-rebooting', ...identify(rebooting) }
  const unhealthy = others.find((member) => !member.isHealthy && !holdsSlot(member))
  if (unhealthy === undefined) return undefined
  const remaining = others.filter((member) => member.votes && member.isHealthy && !holdsSlot(member))
  const keepsQuorum = 2 * (remaining.length - Number(isAmbiguous)) > members.filter(({ votes }) => votes).length
  return isForced && keepsQuorum ? undefined : { kind: 'store-member-unhealthy', ...identify(unhealthy) }
}

const identify = ({ name, machines }: ObservedStoreMember) => ({
  member: name,
  machine: machines.length === 1 ? machines[0] : undefined,
})

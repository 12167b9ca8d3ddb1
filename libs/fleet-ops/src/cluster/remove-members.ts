/** Takes machines out of the cluster or its store. A member leaves only when the others have its large files. */
import { isFleetApiError } from '@cluster/fleet-api'
import type { OpsContext } from '../context.ts'
import { poll } from '../wait/poll.ts'
import {
  type AuthorityOutcome,
  type AuthorityWaitOptions,
  readCertifiedMachines,
  waitForRevocations,
} from './certificates.ts'
import { isMachineUp } from './machine-label.ts'

/** A removal waits until the other members have copied the large files of this one. */
export type CopiesPendingEvent = { readonly kind: 'copies-pending'; readonly message: string }

/** Repeats a request while fleetd refuses it for that reason. */
async function* sendAfterCopies(context: OpsContext, send: () => Promise<unknown>, timeoutMs = Infinity) {
  let isReported = false
  yield* poll<CopiesPendingEvent>(context, {
    async *attempt() {
      try {
        await send()
        return true
      } catch (error) {
        const pending = findPendingCopies(error)
        if (isReported || pending === undefined) throw error
        isReported = true
        yield { kind: 'copies-pending', message: pending.text }
        throw error
      }
    },
    isRetryable: (error) => findPendingCopies(error) !== undefined,
    outageMsMax: timeoutMs,
  })
}

/** Copies that are under way are worth a wait. Those that a member has failed to make are not. */
const findPendingCopies = (error: unknown) =>
  isFleetApiError(error)
    ? error.answer?.refusals?.find((refusal) => refusal.kind === 'copies-pending' && refusal.failures.length === 0)
    : undefined

/**
 * Revokes machines, given by full ID, and waits until the others refuse their certificates. `pending` are the machines that
 * have not confirmed that. With `keep: 'identity'`, a successor can take over a machine's ID and labels.
 *
 * @throws FleetApiError, also if large files are not copied within `timeoutMs`
 */
export async function* revokeMachines(
  context: OpsContext,
  machineIds: readonly string[],
  { keep = 'nothing', timeoutMs }: AuthorityWaitOptions & { readonly keep?: 'nothing' | 'identity' | undefined } = {},
): AsyncGenerator<CopiesPendingEvent, AuthorityOutcome> {
  const { machines } = await readCertifiedMachines(context)
  const rank = (id: string): number => Number(isMachineUp(machines.get(id)))
  // Machines that are down go first: the store may need the vote of one that is up.
  for (const id of machineIds.toSorted((one, other) => rank(one) - rank(other)))
    yield* sendAfterCopies(context, () => context.fleet.revokeMachine(id, { keep }, context.signal), timeoutMs)
  return await waitForRevocations(context, machineIds, machines, timeoutMs)
}

/**
 * Removes a member from the store inside fleetd. `isForced` does so even if the others would not form a quorum.
 *
 * @throws FleetApiError, also if large files are not copied within `timeoutMs`
 */
export const removeStoreMember = (
  context: OpsContext,
  memberId: string,
  { isForced, timeoutMs }: { readonly isForced?: boolean | undefined; readonly timeoutMs?: number | undefined } = {},
): AsyncGenerator<CopiesPendingEvent, void> =>
  sendAfterCopies(
    context,
    () => context.fleet.removeStoreMember(memberId, isForced ? { isForced } : {}, context.signal),
    timeoutMs,
  )

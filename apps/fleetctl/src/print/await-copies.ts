/** Repeats the removal of a member while the other members are still copying its large files. */
import { isFleetApiError } from '@cluster/fleet-api'
import { runOperation } from '@cluster/fleet-ops'
import { poll } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { printStderr } from './messages.ts'

/** @throws fleetd's refusal after `timeoutMs`, and any other error at once */
export async function awaitCopies(context: FleetContext, remove: () => Promise<unknown>, timeoutMs = Infinity) {
  let isTold = false
  const isRetryable = (error: unknown): boolean => {
    if (!isFleetApiError(error) || error.answer?.code !== 'fleet/copies-pending') return false
    if (!isTold) printStderr(context, `Waiting: ${error.answer.message.split('\n')[0]}`)
    isTold = true
    return true
  }
  // biome-ignore lint/correctness/useYield: this wait has no events
  const attempt = async function* () {
    await remove()
    return true
  }
  await runOperation(poll<never>(context, { attempt, isRetryable, outageMsMax: timeoutMs }))
}

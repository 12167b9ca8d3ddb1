/** Watches queued reboots. The leader does the work, so the wait may end or lose its connection at any time. */

import type { FleetRefusal } from '@cluster/fleet-api'
import { type FleetReboot, isTransientError } from '@cluster/fleet-api'
import { conflictAnswer, type OpsContext } from '../context.ts'
import { judgeReboot } from '../effects/reboot.ts'
import type { ClusterProblem } from '../health/problem.ts'
import { rebootProblem } from '../health/reboot-checks.ts'
import { poll } from '../wait/poll.ts'

/** The progress of `waitForReboots`. */
export type RebootEvent =
  /** A reboot has another state, or waits for something else. */
  | { readonly kind: 'changed'; readonly reboot: FleetReboot }
  | { readonly kind: 'rebooted' | 'cancelled'; readonly machineId: string }
  /** fleetd or the store does not answer, as while it reboots. The wait goes on. */
  | { readonly kind: 'unavailable' }

/** The machines of `waitForReboots`, by what has become of their reboots. */
export type RebootOutcome = {
  readonly rebooted: readonly string[]
  readonly cancelled: readonly string[]
  /** The machines that are still in the queue, because of the timeout, `until` or `problem`. */
  readonly pending: readonly string[]
  /** Whether the machine `until` has its slot. */
  readonly hasReached: boolean
  /** A reboot that is stuck, and so holds up the others. */
  readonly problem?: ClusterProblem | undefined
}

/** When `waitForReboots` gives up. The reboots go on. */
export type RebootWaitOptions = {
  readonly timeoutMs?: number | undefined
  /** Ends the wait when this machine gets its slot: for a caller that runs on it. */
  readonly until?: string | undefined
}

/** As long as a machine may take to come back. */
const outageMsMax = 30 * 60_000

/**
 * Waits until the machines have left the queue.
 *
 * @param bootIds the boot ID that each machine had before its request, by machine ID
 * @throws FleetApiError
 */
export async function* waitForReboots(
  context: OpsContext,
  bootIds: ReadonlyMap<string, string | undefined>,
  { timeoutMs, until }: RebootWaitOptions = {},
): AsyncGenerator<RebootEvent, RebootOutcome> {
  const { fleet, signal } = context
  const pending = new Map([...bootIds.keys()].map((id) => [id, '']))
  const ended = { rebooted: [] as string[], cancelled: [] as string[] }
  let problem: ClusterProblem | undefined
  let hasReached = false
  let isAvailable = true

  async function* look(): AsyncGenerator<RebootEvent, boolean> {
    const reboots = await fleet.listReboots(signal)
    const queued = new Set(reboots.map(({ machineId }) => machineId))
    const left = [...pending.keys()].filter((id) => !queued.has(id))
    const machines = left.length === 0 ? [] : await fleet.listKnownMachines(signal)
    for (const machineId of left) {
      const machine = machines.find(({ id }) => id === machineId)
      const kind = judgeReboot(bootIds.get(machineId), machine)
      pending.delete(machineId)
      ended[kind].push(machineId)
      yield { kind, machineId }
    }
    for (const reboot of reboots) {
      const [before, now] = [pending.get(reboot.machineId), `${reboot.state} ${reboot.waitsFor?.message}`]
      if (before === undefined || before === now) continue
      pending.set(reboot.machineId, now)
      yield { kind: 'changed', reboot }
    }
    if (pending.size === 0) return true
    problem = reboots.flatMap((reboot) => rebootProblem(reboot.machineId, reboot) ?? [])[0]
    hasReached = reboots.some(
      ({ machineId, state }) => machineId === until && (state === 'leaving' || state === 'cleared'),
    )
    return problem !== undefined || hasReached
  }

  yield* poll<RebootEvent>(context, {
    async *attempt() {
      try {
        const isOver = yield* look()
        isAvailable = true
        return isOver
      } catch (error) {
        if (isAvailable && isTransientError(error)) yield { kind: 'unavailable' }
        isAvailable = false
        throw error
      }
    },
    pauseMsMax: 500,
    outageMsMax,
    timeoutMs,
  })
  return { ...ended, pending: [...pending.keys()], hasReached, problem }
}

/**
 * Queues machines, given by full ID. The leader drains and reboots one at a time. `isForced` ends running jobs.
 *
 * @throws FleetApiError `fleet-api/refused`; then no machine is queued
 */
export function requestReboots(
  { fleet, signal }: OpsContext,
  machineIds: readonly string[],
  options: { readonly isDryRun?: boolean; readonly isForced?: boolean } = {},
): Promise<{ readonly warnings: readonly string[] }> {
  const [first, second] = machineIds
  if (first === undefined) return Promise.resolve({ warnings: [] })
  // A role for one machine may use only the route for one machine.
  return second === undefined
    ? fleet.requestReboot(first, options, signal)
    : fleet.requestReboots({ machineIds, ...options }, signal)
}

/**
 * Takes reboots from the client's `listReboots` out of the queue, and yields each with fleetd's `refusal`, if any. A machine
 * that is shutting down needs `isForced`.
 *
 * @throws FleetApiError
 */
export async function* cancelReboots(
  { fleet, signal }: OpsContext,
  queued: readonly FleetReboot[],
  { isForced }: { readonly isForced?: boolean | undefined } = {},
): AsyncGenerator<FleetReboot & { readonly refusal: FleetRefusal | undefined }, void> {
  // The end of the queue goes first. Otherwise the leader would give a freed slot to a machine that is to be cancelled.
  for (const reboot of queued.toReversed()) {
    const request = fleet.cancelReboot(reboot.machineId, isForced ? { isForced } : {}, signal)
    yield { ...reboot, refusal: await request.then(() => undefined, refusalOf) }
  }
}

function refusalOf(error: unknown): FleetRefusal {
  const [refusal] = conflictAnswer(error).refusals ?? []
  if (refusal === undefined) throw error
  return refusal
}

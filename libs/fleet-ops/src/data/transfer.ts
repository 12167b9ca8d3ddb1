/** Follows a move with data, or a restore, until the units are ready. It only reads, so ending it changes nothing. */
import { type FleetBackup, isHealthyStatus } from '@cluster/fleet-api'
import { assert } from '@cluster/prelude'
import { readFleetSettings } from '@cluster/unit-file/internal'
import type { FleetSnapshot } from '../cluster/cluster-snapshot.ts'
import { readSnapshot } from '../cluster/read-snapshot.ts'
import { jobQueriesOf } from '../cluster/running-jobs.ts'
import { stepWaitsOf } from '../cluster/step-progress.ts'
import type { OpsContext } from '../context.ts'
import { classifyUnits, type UnitHealth } from '../health/unit-health.ts'
import type { PredictedEffect } from '../predict/prediction.ts'
import { poll } from '../wait/poll.ts'
import { type DataTransfer, findBackup } from './backups.ts'

/** The progress of `followTransfer`, before each pause. `waitsFor`: why its step waits, one line for each group. */
export type TransferEvent = {
  readonly kind: 'transferring'
  readonly unit: string
  readonly transfer: DataTransfer
  readonly waitsFor: readonly string[]
}

/** How the wait for a transfer has ended, with the last state of its set that was seen. */
export type TransferOutcome = { readonly backup: FleetBackup; readonly transfer: DataTransfer } & (
  | /** The data has arrived. The unit is ready, or is not meant to run. */
  { readonly kind: 'done'; readonly isLaunched: boolean }
  /** The data has arrived, but these units have failed, or are not ready after their `ReadyTimeoutSec=`. */
  | { readonly kind: 'not-ready'; readonly units: readonly UnitHealth[] }
  /** `withdrawn`: the set is gone, or has another transfer. `timeout`: the transfer goes on. */
  | { readonly kind: 'failed' | 'withdrawn' | 'timeout' }
)

/** The running jobs for which a transfer of this set would wait, or that it would end. @throws FleetApiError */
export async function predictTransferJobs(
  { fleet, signal }: OpsContext,
  { units }: FleetBackup,
  isForced: boolean,
): Promise<readonly PredictedEffect[]> {
  const [snapshot, applications] = await Promise.all([readSnapshot(fleet, signal), fleet.listApplications(signal)])
  const runs = jobQueriesOf({ ...snapshot, applications }).runsStoppedWith(units)
  return runs.map((run) => ({ kind: 'job', ...run, isEnded: isForced }))
}

/** A transfer outlasts the election of a leader, and so does its watch. */
const outageMsMax = 120_000
/** At its home, a unit may still be reported with the failure for which it was restored. */
const staleFailureMs = 5000

/**
 * Yields the phases of a transfer, and then waits until its units are ready.
 *
 * @param started the reply of `startTransfer`, or any set that has a transfer
 * @throws FleetApiError, after two minutes if the error may be temporary; the signal's reason on abort
 */
export async function* followTransfer(
  context: OpsContext,
  started: FleetBackup,
  { timeoutMs }: { readonly timeoutMs?: number | undefined } = {},
): AsyncGenerator<TransferEvent, TransferOutcome> {
  const { fleet, signal } = context
  assert(started.transfer !== undefined, 'the caller has started a transfer')
  let seen = { backup: started, transfer: started.transfer }
  let outcome: TransferOutcome | undefined
  const checkArrival = createTransferArrivalCheck()
  yield* poll<TransferEvent>(context, {
    async *attempt(elapsedMs) {
      const backup = findBackup(await fleet.listHomes(signal), started.job)
      const transfer = backup?.transfer
      // The member that answers may not have seen the request yet.
      if (backup !== undefined && Number(transfer?.id ?? 0) < Number(seen.transfer.id)) return false
      if (backup === undefined || transfer?.id !== seen.transfer.id) {
        outcome = { ...seen, kind: 'withdrawn' }
        return true
      }
      seen = { backup, transfer }
      if (transfer.phase === 'failed') outcome = { ...seen, kind: 'failed' }
      if (transfer.phase === 'done') {
        const arrival = checkArrival(await readSnapshot(fleet, signal), backup, elapsedMs())
        outcome = arrival && { ...seen, ...arrival }
      }
      if (outcome !== undefined) return true
      const waitsFor = transfer.phase === 'admission' ? stepWaitsOf(await fleet.listSteps(signal), backup.units) : []
      yield { kind: 'transferring', unit: backup.unit, transfer, waitsFor }
      return false
    },
    outageMsMax,
    timeoutMs,
  })
  return outcome ?? { ...seen, kind: 'timeout' }
}

/**
 * `ReadyTimeoutSec=` does not count during a pull, a start job, or the pause of a backup. The new home makes up for a
 * missed backup at once, so its pause may come before the unit was ever seen ready.
 */
const hasOwnLimit = ({ kind, state, reason }: UnitHealth): boolean =>
  kind === 'pulling' ||
  (kind === 'starting' && state?.activeState === 'activating') ||
  reason?.kind === 'paused' ||
  reason?.kind === 'job-runs'

/** Returns the function that judges the units of a set in each snapshot after the transfer; `undefined` while they start. */
function createTransferArrivalCheck() {
  let startedAtMs: number | undefined
  let failingSinceMs: number | undefined
  return (now: FleetSnapshot, { unit, units: names }: FleetBackup, elapsedMs: number) => {
    const units = names.flatMap((name) => now.units.get(name) ?? [])
    const launched = new Set(units.flatMap(({ name, targetState }) => (targetState === 'launched' ? name : [])))
    const states = now.states.filter(({ name }) => launched.has(name))
    const pending = classifyUnits({ units, states, machines: now.machines, anomalies: undefined }).filter(
      (health) => launched.has(health.name) && !isHealthyStatus(health),
    )
    if (startedAtMs === undefined || pending.some(hasOwnLimit)) startedAtMs = elapsedMs
    const failed = pending.filter(({ kind }) => kind === 'failed' || kind === 'restarting')
    failingSinceMs = failed.length === 0 ? undefined : (failingSinceMs ?? elapsedMs)
    if (elapsedMs - (failingSinceMs ?? elapsedMs) >= staleFailureMs)
      return { kind: 'not-ready', units: failed } as const
    const limitsMs = units.map(({ name, options }) =>
      launched.has(name) ? readFleetSettings(name, options).readyTimeoutMs : 0,
    )
    const isLate = elapsedMs - startedAtMs > Math.max(0, ...limitsMs)
    if (pending.length > 0) return isLate ? ({ kind: 'not-ready', units: pending } as const) : undefined
    // The step lasts until the unit has been ready for `MinReadySec=`.
    const isInStep = now.steps.groups.some(({ steps }) => steps.some((step) => step.unit === unit))
    return isInStep && !isLate ? undefined : ({ kind: 'done', isLaunched: launched.has(unit) } as const)
  }
}

/**
 * Whether to start a restore again because it has lost its home, which counts as up for some seconds after its death. The
 * new request tries the address of that home. A restore at the home gets another machine, unless the caller has named it.
 */
export const isRestoreDueAgain = (
  { transfer: { kind, from, to, failure } }: TransferOutcome,
  named: string | undefined,
): boolean =>
  failure?.kind === 'home-silent' ||
  (kind === 'restore' && named === undefined && from === to && failure?.kind === 'machine-lost')

/** The time that the caller may still wait, in milliseconds; `undefined` if it has set no timeout. */
export const timeLeftMs = (timeoutMs: number | undefined, elapsedMs: number): number | undefined =>
  timeoutMs && Math.max(1, timeoutMs - elapsedMs)

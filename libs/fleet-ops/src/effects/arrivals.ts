/** Checks whether the units that a drain or a move has moved are ready on their new machines. */
import { type FleetUnitState, isUnitReady } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import { readFleetSettings } from '@cluster/unit-file/internal'
import type { FleetSnapshot } from '../cluster/cluster-snapshot.ts'
import { createStartOutcomeChecker, type StartOutcome, type StartOutcomeChecker } from '../wait/start-outcome.ts'

export type DrainArrivals = {
  /** Moved units whose start has no result yet, or that are not ready yet. */
  readonly starting: readonly string[]
  /** The states, on their new machines, of moved units that do not run there. */
  readonly failed: readonly FleetUnitState[]
}

/**
 * Returns a function that checks the moved units in each later snapshot.
 *
 * @param before the cluster before the drain
 * @param machines the IDs of the drained machines
 */
export function createArrivalCheck(before: FleetSnapshot, machines: ReadonlySet<string>) {
  const oldStates = new Map(
    before.states.filter(({ machineId }) => machines.has(machineId)).map((one) => [one.name, one]),
  )
  const checks = new Map<string, { readonly check: StartOutcomeChecker; readonly sinceMs: number }>()
  const activeSinceMs = new Map<string, number>()

  return (now: FleetSnapshot, moved: readonly string[], elapsedMs: number): DrainArrivals => {
    const isAtNewPlace = ({ name, machineId }: FleetUnitState): boolean => now.units.get(name)?.machineId === machineId
    const states = new Map(now.states.filter(isAtNewPlace).map((state) => [state.name, state]))
    const starting: string[] = []
    const failed: FleetUnitState[] = []
    for (const name of moved) {
      const { targetState, options = [] } = now.units.get(name) ?? {}
      const state = states.get(name)
      const old = oldStates.get(name)
      // A unit that had exited by itself, with success or not, does not run again.
      if ((targetState !== 'launched' && targetState !== 'loaded') || old?.report?.hasEnded === true) continue
      if (state === undefined) {
        starting.push(name)
        continue
      }
      const key = `${name} ${state.machineId} ${targetState}`
      const { check, sinceMs } = getOrCreate(checks, key, () => ({
        check: createStartOutcomeChecker({ targetState, together: moved }),
        sinceMs: elapsedMs,
      }))
      const outcome = check(state, elapsedMs - sinceMs)
      const isUnready = targetState === 'launched' && state.report?.health !== undefined && !isUnitReady(state)
      if (state.report?.restartLoop !== undefined) failed.push(state)
      else if (isUnready && (outcome === undefined || outcome.kind === 'up') && state.activeState === 'active') {
        const { readyTimeoutMs } = readFleetSettings(name, options)
        if (elapsedMs - getOrCreate(activeSinceMs, key, () => elapsedMs) < readyTimeoutMs) starting.push(name)
        else failed.push(withReason(state, { kind: 'failed', reason: notReady(state, readyTimeoutMs) }))
      } else if (outcome === undefined) starting.push(name)
      else if (isWorse(outcome, old)) failed.push(withReason(state, outcome))
    }
    return { starting, failed }
  }
}

const notReady = ({ report }: FleetUnitState, timeoutMs: number) => ({
  kind: 'not-ready' as const,
  text: `not ready after ${timeoutMs / 1000} s: ${report?.health?.text ?? 'its health check has not passed'}`,
})

/** A unit that is skipped, or ends at once, has not failed. But it no longer does what it did on the drained machine. */
const isWorse = ({ kind }: StartOutcome, old: FleetUnitState | undefined): boolean =>
  kind === 'failed' || (kind !== 'up' && old?.activeState === 'active')

/** While systemd restarts a unit, the reason of its failure is only in the result of the start. */
const withReason = (state: FleetUnitState, outcome: StartOutcome): FleetUnitState =>
  outcome.kind === 'failed' && state.report?.reason === undefined
    ? { ...state, report: { ...state.report, reason: outcome.reason } }
    : state

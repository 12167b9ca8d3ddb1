/** Waits until no machine has a destroyed unit any more (docs/rules/fleet.md trap 24). */
import type { FleetUnitState } from '@cluster/fleet-api'
import type { OpsContext } from '../context.ts'
import { pollUnits, type WaitProgressEvent } from './poll-units.ts'
import { checkStopOutcome } from './stop-outcome.ts'

/** The options of `waitForRemoval`. */
export type RemovalWaitOptions = {
  /** The states of the units before they were destroyed. */
  readonly statesBefore: readonly FleetUnitState[]
  /** Absent: no limit while a machine is stopping the unit. */
  readonly timeoutMs?: number | undefined
}

/** Stop waiting after this time unless a stop job runs: a dead machine's states stay published until their TTL ends. */
const idleMsMax = 20_000

/**
 * Waits until no machine reports the destroyed units.
 * @returns those still reported, in order, with states
 * @throws FleetApiError if the signal fires, or if fleetd refuses the polling or stays unreachable
 */
export async function* waitForRemoval(
  context: OpsContext,
  names: readonly string[],
  { statesBefore, timeoutMs = Infinity }: RemovalWaitOptions,
): AsyncGenerator<WaitProgressEvent, readonly { readonly name: string; readonly states: readonly FleetUnitState[] }[]> {
  const leftovers = new Map<string, readonly FleetUnitState[]>()
  yield* pollUnits(context, {
    names,
    goal: 'gone',
    check: (name, { unit, states }, elapsedMs) => {
      if (unit === undefined && states.length === 0) return { isDone: true }
      const before = statesBefore.filter((state) => state.name === name)
      const stop = checkStopOutcome({ targetState: 'inactive', isGlobal: true, before }, { states }, elapsedMs)
      const isStopping = states.some(({ report }) => report?.job?.kind === 'stop' && report.job.result === 'running')
      if (stop?.kind === 'failed') leftovers.set(name, stop.states)
      else if (elapsedMs >= timeoutMs || (!isStopping && elapsedMs >= idleMsMax)) leftovers.set(name, states)
      return { isDone: leftovers.has(name) }
    },
  })
  return names.filter((name) => leftovers.has(name)).map((name) => ({ name, states: leftovers.get(name) ?? [] }))
}

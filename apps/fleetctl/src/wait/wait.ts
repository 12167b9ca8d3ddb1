/** Waiting until the cluster is where it was told to be. Polls quickly: what is waited for is usually done at once. */
import { isInterruption, startProgress } from '@cluster/cli'
import type { FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import { isClusterError } from '@cluster/prelude'
import type { FleetContext } from '../context.ts'

/** What is seen of one unit at one moment. */
export type Sighting = {
  readonly unit?: FleetUnit
  /** One for each machine that has the unit. */
  readonly states: readonly FleetUnitState[]
}

export type Wait<Outcome> = {
  readonly names: readonly string[]
  /** Words for the progress line, behind the name or the number of units: `to stop`. */
  readonly forWhat: string
  /**
   * Called with every sighting of a unit until it gives what became of it. May keep what it has seen before, and print:
   * the progress line is away meanwhile.
   */
  readonly judge: (
    name: string,
    sighting: Sighting,
    elapsedMs: number,
  ) => Promise<Outcome | undefined> | Outcome | undefined
  /** Absent: for ever. */
  readonly timeoutMs?: number
}

/** One attempt of `--block-attempts`. */
export const attemptMs = 2000

/** Attempts as a time; 0 attempts are no limit. */
export const timeoutOf = (attempts: number): { readonly timeoutMs?: number } =>
  attempts <= 0 ? {} : { timeoutMs: attempts * attemptMs }

const pauseMsMax = 250

/** A daemon that fails for longer than this while it is waited for is an error; shorter, it may be restarting. */
const failingMsMax = 30_000

/** From this many units on, whole lists are cheaper than questions about each. */
const singleQuestionsMax = 4

/**
 * Looks until it is known what became of all units, or the time is over.
 *
 * @returns what became of each, in the order given; `undefined` for those of which it is not known in time
 * @throws what the client throws, once it has failed for 30 s; the interruption of the person
 */
export async function waitForUnits<Outcome>(
  context: FleetContext,
  { names, forWhat, judge, timeoutMs = Number.POSITIVE_INFINITY }: Wait<Outcome>,
): Promise<ReadonlyMap<string, Outcome | undefined>> {
  const { clock, signal, io } = context
  const startedMs = clock.monotonicMs()
  const progress = startProgress(io, clock)
  const outcomes = new Map<string, Outcome | undefined>(names.map((name) => [name, undefined]))
  const pendingNames = (): readonly string[] => names.filter((name) => outcomes.get(name) === undefined)
  const firstPauseMs = names.length > singleQuestionsMax ? 50 : 15
  let pending = names
  let failingSinceMs: number | undefined
  let latest: ReadonlyMap<string, Sighting> = new Map()
  try {
    for (let pauseMs = firstPauseMs; pending.length > 0; pauseMs = Math.min(pauseMsMax, pauseMs * 1.5)) {
      try {
        const sightings = await look(context, pending)
        latest = sightings
        failingSinceMs = undefined
        const elapsedMs = clock.monotonicMs() - startedMs
        progress.clear()
        for (const name of pending) {
          outcomes.set(name, await judge(name, sightings.get(name) ?? { states: [] }, elapsedMs))
        }
      } catch (error) {
        if (isInterruption(error) || !isPassing(error)) throw error
        failingSinceMs ??= clock.monotonicMs()
        if (clock.monotonicMs() - failingSinceMs > failingMsMax) throw error
      }
      pending = pendingNames()
      const leftMs = timeoutMs - (clock.monotonicMs() - startedMs)
      if (pending.length === 0 || leftMs <= 0) break
      const [first = ''] = pending
      const who = pending.length === 1 ? first : `${pending.length} units`
      progress.show(`waiting for ${who} ${forWhat}${pending.length === 1 ? soFar(latest.get(first)) : ''}`)
      await clock.sleep(Math.min(pauseMs, leftMs), signal)
      signal.throwIfAborted()
    }
    return outcomes
  } finally {
    progress.clear()
  }
}

/** What holds a unit up, behind the words for what is waited for. */
function soFar({ unit, states }: Sighting = { states: [] }): string {
  const state = states.find(({ machineId }) => machineId === unit?.machineId) ?? states[0]
  const reason = state?.report?.reason?.text
  if (reason !== undefined) return `: ${reason}`
  if (state !== undefined) return `: systemd says ${state.activeState} (${state.subState})`
  return unit !== undefined && unit.machineId === undefined ? ': no machine has it yet' : ''
}

const isPassing = (error: unknown): boolean =>
  ['fleet-api/unreachable', 'fleet-api/timeout', 'fleet-api/unavailable', 'fleet-api/server-failed'].some((code) =>
    isClusterError(error, code),
  )

async function look({ fleet, signal }: FleetContext, names: readonly string[]): Promise<ReadonlyMap<string, Sighting>> {
  if (names.length > singleQuestionsMax) {
    const [units, states] = await Promise.all([fleet.listUnits(signal), fleet.listStates({}, signal)])
    return new Map(
      names.map((name) => [
        name,
        sightingOf(
          units.find((unit) => unit.name === name),
          states.filter((state) => state.name === name),
        ),
      ]),
    )
  }
  const sightings = await Promise.all(
    names.map(async (name) => {
      const [unit, states] = await Promise.all([fleet.getUnit(name, signal), fleet.listStates({ unit: name }, signal)])
      return [name, sightingOf(unit, states)] as const
    }),
  )
  return new Map(sightings)
}

const sightingOf = (unit: FleetUnit | undefined, states: readonly FleetUnitState[]): Sighting =>
  unit === undefined ? { states } : { unit, states }

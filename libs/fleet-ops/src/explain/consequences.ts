/** Where changes would lead, with reasons: what a planner says, put together for a person. */
import {
  type Attempt,
  type ClusterChange,
  drainMachines,
  explain,
  loseMachines,
  type Planner,
  plannerAfter,
  type SetOutcome,
} from '@cluster/scheduler'
import type { ClusterSnapshot } from '../cluster/cluster-snapshot.ts'
import { sourcesIn, type UnitSource } from '../files/unit-source.ts'
import { groupReasons, type ReasonGroup, reasonsOf } from './machine-reasons.ts'

/** A unit that would run nowhere, and why. */
export type UnplacedUnit = {
  readonly unit: string
  /** What it waits for beside machines: peers, circles. One line each. */
  readonly lines: readonly string[]
  readonly reasons: readonly ReasonGroup[]
}

/** Machines and their units at one time. */
export type LoadSummary = {
  readonly machines: number
  readonly units: number
  /** The most units on one machine, and that machine; absent where there is none. */
  readonly busiest?: { readonly machine: string; readonly units: number } | undefined
}

export type Consequences = {
  readonly moves: Attempt['moves']
  /** Those of the moving units that have ended by themselves, and do not run again where they come to. */
  readonly ended: readonly string[]
  /** Units that have a place now, or are new, and would have none. */
  readonly unplaced: readonly UnplacedUnit[]
  /** Units that have none now, and would have one, or would be gone. */
  readonly placed: readonly string[]
  /** Units that have none now and would have none. */
  readonly stillUnplaced: readonly string[]
  /** Global units that come in or are changed, and on which machines they would run. */
  readonly globals: readonly { readonly unit: string; readonly machines: readonly string[] }[]
  /** Machines with another load, by ID; `null`: not there. */
  readonly loads: readonly { readonly machine: string; readonly before: number | null; readonly after: number | null }[]
  readonly before: LoadSummary
  readonly after: LoadSummary
}

/** Reasons are found for at most this many units; the others are only named. Each takes a look at every machine. */
const explainedMax = 200

/** Changes to ask about; `planWhatIf` makes them of a question. */
export type Scenario = {
  readonly changes: readonly ClusterChange[]
  /** Machines that are not lost but drained: global units stay on them, and what fits nowhere else. */
  readonly drained?: readonly string[] | undefined
  /** Texts of units that come in or are changed. */
  readonly sources?: ReadonlyMap<string, UnitSource> | undefined
}

/**
 * The consequences of changes, with the reasons of units that have no place.
 *
 * @param planner holds the snapshot's state
 * @param given the planner's answer to the changes, where it was asked before
 */
export function consequencesOf(
  planner: Planner,
  { changes, drained = [], sources = new Map() }: Scenario,
  snapshot: ClusterSnapshot,
  given?: Attempt,
): Consequences {
  const draining = drainingBeside(changes, snapshot)
  const attempt = given ?? planner.attempt([...drainMachines(draining), ...changes])
  const loads = loadsWithDrained(planner, attempt, [...drained, ...draining])
  const unplaced = attempt.newlyUnplaced.filter((unit) => !draining.includes(planner.placeOf(unit) ?? ''))
  const gone = new Set(attempt.noLongerUnplaced)
  const globals = changes.flatMap((change) =>
    change.kind === 'put-unit' && change.unit.requirements.global ? [change.unit.name] : [],
  )
  const isAfterAsked = unplaced.length > 0 || globals.length > 0
  const after = isAfterAsked ? plannerAfter(planner, changes) : planner
  const ended = new Set(snapshot.states.flatMap(({ name, report }) => (report?.hasEnded === true ? [name] : [])))
  return {
    moves: attempt.moves,
    ended: attempt.moves.flatMap(({ unit }) => (ended.has(unit) ? [unit] : [])),
    unplaced: explained(after, unplaced, snapshot, sources),
    placed: attempt.noLongerUnplaced,
    stillUnplaced: planner.unplaced().filter((unit) => !gone.has(unit)),
    globals: globals.map((unit) => ({ unit, machines: fitting(after, unit) })),
    loads: loads.map(({ machine, before, after: then }) => ({ machine, before: before ?? null, after: then ?? null })),
    ...summaries(planner, loads),
  }
}

/** Machines that are drained already, and go on being left as soon as something fits elsewhere. */
function drainingBeside(changes: readonly ClusterChange[], { state }: ClusterSnapshot): readonly string[] {
  const named = new Set(changes.flatMap((change) => (change.kind === 'remove-machine' ? [change.machine] : [])))
  return state.machines.flatMap(({ id, isDrained }) => (isDrained === true && !named.has(id) ? [id] : []))
}

/** Loads in which drained machines keep what has not moved. */
function loadsWithDrained(planner: Planner, { moves, loads }: Attempt, drained: readonly string[]): Attempt['loads'] {
  const leaving = new Map<string, number>()
  for (const { from } of moves) if (from !== undefined) leaving.set(from, (leaving.get(from) ?? 0) + 1)
  return loads.flatMap((load) => {
    if (!drained.includes(load.machine)) return [load]
    const before = planner.loadOf(load.machine) ?? 0
    const after = before - (leaving.get(load.machine) ?? 0)
    return after === before ? [] : [{ machine: load.machine, before, after }]
  })
}

const fitting = (planner: Planner, unit: string): readonly string[] => {
  const { situation } = explain(planner, unit)
  return situation.kind === 'global' ? situation.machines : []
}

function explained(
  after: Planner,
  units: readonly string[],
  snapshot: ClusterSnapshot,
  given: ReadonlyMap<string, UnitSource>,
): readonly UnplacedUnit[] {
  const sources = sourcesIn(snapshot, given)
  return units.map((unit, index) => {
    if (index >= explainedMax) return { unit, lines: [], reasons: [] }
    const explanation = explain(after, unit)
    return { unit, lines: explanation.summary.slice(1), reasons: groupReasons(reasonsOf(explanation, sources)) }
  })
}

function summaries(planner: Planner, changed: Attempt['loads']): Pick<Consequences, 'before' | 'after'> {
  const before = new Map(planner.machines().map(({ id }) => [id, planner.loadOf(id) ?? 0]))
  const after = new Map(before)
  for (const { machine, after: load } of changed) {
    if (load === undefined) after.delete(machine)
    else after.set(machine, load)
  }
  return { before: summaryOf(before), after: summaryOf(after) }
}

function summaryOf(loads: ReadonlyMap<string, number>): LoadSummary {
  let units = 0
  let busiest: LoadSummary['busiest']
  for (const [machine, load] of loads) {
    units += load
    if (busiest === undefined || load > busiest.units) busiest = { machine, units: load }
  }
  return { machines: loads.size, units, busiest }
}

/** The consequences of losing one set of machines. */
export const consequencesOfLoss = (
  planner: Planner,
  { machines, outcome }: SetOutcome,
  snapshot: ClusterSnapshot,
): Consequences => consequencesOf(planner, { changes: loseMachines(machines) }, snapshot, outcome)

/** Summarises the effect of hypothetical changes: unit moves, units per machine, and unschedulable units. */
import {
  type ClusterChange,
  type DryRun,
  explain,
  type MachineLossOutcome,
  machineLossChanges,
  type Planner,
  type Unit,
} from '@cluster/scheduler'
import type { ClusterSnapshot } from '../cluster/cluster-snapshot.ts'
import { drainChanges } from '../effects/drain.ts'
import { groupPlacementReasons, listPlacementReasons, type PlacementReasonGroup } from '../explain/machine-reasons.ts'
import { findUnitsWithData, type UnprotectedUnit } from '../explain/unit-data.ts'
import { createUnitSourceLookup, type UnitSource, type UnitSourceLookup } from '../files/unit-source.ts'

/** A unit that no machine could run, with the reasons. */
export type UnplacedUnit = {
  readonly unit: string
  /** The ID of its home, if it has one. */
  readonly home?: string | undefined
  /** Reasons that concern no single machine, one line each: its home, a missing `MachineOf=` peer, or a cycle. */
  readonly lines: readonly string[]
  readonly reasons: readonly PlacementReasonGroup[]
}

/** The number of machines and scheduled units, before or after a change. */
export type ClusterLoadSummary = {
  readonly machines: number
  readonly units: number
  /** The machine with the most units; absent if there is no machine. */
  readonly busiest?: { readonly machine: string; readonly units: number } | undefined
}

/** The predicted effect of a change: the units that would move, find a machine, or be left without one. */
export type PlacementImpact = {
  readonly moves: DryRun['moves']
  /** The engine's tasks, by which the brake decides. */
  readonly tasks: DryRun['tasks']
  /** Moving units that have exited by themselves. They are not run again on their new machine. */
  readonly ended: readonly string[]
  /** Moving units with data and without `Sticky=`. Their data stays on their present machine. */
  readonly leftBehind: readonly UnprotectedUnit[]
  /** Units that are scheduled now, or are new, and would be unschedulable. */
  readonly unplaced: readonly UnplacedUnit[]
  /** Units that are unschedulable now, and would be scheduled or removed. */
  readonly placed: readonly string[]
  /** Units that are unschedulable now and would remain so. */
  readonly stillUnplaced: readonly string[]
  /** New or edited global units, with the machines they would run on. */
  readonly globals: readonly { readonly unit: string; readonly machines: readonly string[] }[]
  /** Machines whose number of units changes, by ID. `null`: the machine is not in the cluster at that time. */
  readonly loads: readonly { readonly machine: string; readonly before: number | null; readonly after: number | null }[]
  readonly before: ClusterLoadSummary
  readonly after: ClusterLoadSummary
}

/** Hypothetical changes to a cluster. `planWhatIf` builds them from a `what-if` request. */
export type WhatIfScenario = {
  readonly changes: readonly ClusterChange[]
  /** Machines that are drained rather than lost: global units and units that fit nowhere else stay on them. */
  readonly drained?: readonly string[] | undefined
  /** Texts of new or edited units, by name, so that reasons can cite their lines. */
  readonly sources?: ReadonlyMap<string, UnitSource> | undefined
  /** Explain at most this many units, because each explanation checks every machine. The rest are only named. Default 200. */
  readonly explainedMax?: number | undefined
}

/**
 * Predicts the effect of a scenario, and explains each unit that would become unschedulable.
 *
 * @param planner a planner for `snapshot.state`
 * @param given the planner's result for these changes, if the caller has it already
 */
export function predictPlacementImpact(
  planner: Planner,
  { changes, drained = [], sources = new Map(), explainedMax = 200 }: WhatIfScenario,
  snapshot: ClusterSnapshot,
  given?: DryRun,
): PlacementImpact {
  const draining = drainingBeside(changes, snapshot)
  const ongoing = given !== undefined || draining.length === 0 ? [] : drainChanges(snapshot, draining)
  const { attempt, settled } =
    given === undefined ? attemptStepsLast(planner, [...ongoing, ...changes]) : { attempt: given, settled: [] }
  const loads = loadsWithDrained(planner, attempt, [...drained, ...draining])
  const unplaced = attempt.newlyUnplaced.filter((unit) => !draining.includes(planner.placeOf(unit) ?? ''))
  const gone = new Set(attempt.noLongerUnplaced)
  const globals = changes.flatMap((change) =>
    change.kind === 'put-unit' && change.unit.requirements.global ? [change.unit.name] : [],
  )
  const readAfter = () => ({
    unplaced: explained(planner, unplaced, createUnitSourceLookup(snapshot, sources), explainedMax),
    globals: globals.map((unit) => ({ unit, machines: fitting(planner, unit) })),
  })
  const ended = new Set(snapshot.states.flatMap(({ name, report }) => (report?.hasEnded === true ? [name] : [])))
  const withData = findUnitsWithData(snapshot)
  return {
    moves: attempt.moves,
    tasks: attempt.tasks,
    leftBehind: attempt.moves.flatMap(({ unit, from }) => {
      const found = withData.get(unit)
      return found?.kind === 'unprotected' && found.machine === from ? found : []
    }),
    ended: attempt.moves.flatMap(({ unit }) => (ended.has(unit) ? [unit] : [])),
    ...(unplaced.length + globals.length > 0 ? planner.inspect([...changes, ...settled], readAfter) : readAfter()),
    placed: attempt.noLongerUnplaced,
    stillUnplaced: planner.unplaced().filter((unit) => !gone.has(unit)),
    loads: loads.map(({ machine, before, after: then }) => ({ machine, before: before ?? null, after: then ?? null })),
    ...summaries(planner, loads),
  }
}

/**
 * A dry run in the order of a drain: the engine places the units without a budget at once, and the steps follow. A single
 * plan would carry out the steps first. `settled` has the units where they are before the first step.
 */
function attemptStepsLast(planner: Planner, changes: readonly ClusterChange[]) {
  const changed = new Map(
    changes.flatMap((change) => (change.kind === 'put-unit' ? [[change.unit.name, change.unit]] : [])),
  )
  const held = [...changed.values()].filter(({ constraints }) => constraints?.isHeld)
  if (held.length === 0) return { attempt: planner.attempt(changes), settled: [] }
  const put = (unit: Unit): ClusterChange => ({ kind: 'put-unit', unit })
  const waiting = held.map((unit) => put({ ...unit, constraints: { ...unit.constraints, move: undefined } }))
  const first = planner.attempt([...changes, ...waiting])
  const places = new Map(
    first.tasks.map(({ kind, unit, machine }) => [unit, kind === 'schedule' ? machine : undefined]),
  )
  const settled = [...places].flatMap(([name, machine]) => {
    const unit = changed.get(name) ?? planner.unitByName(name)
    return unit === undefined ? [] : put({ ...unit, machine })
  })
  const second = planner.attempt([...changes, ...settled])
  return { attempt: { ...second, tasks: [...first.tasks, ...second.tasks] }, settled }
}

/** Machines that are being drained already. The scenario may make room for their remaining units. */
function drainingBeside(changes: readonly ClusterChange[], { state }: ClusterSnapshot): readonly string[] {
  const named = new Set(
    changes.flatMap((change) => {
      if (change.kind === 'remove-machine') return change.machine
      return change.kind === 'put-machine' && change.machine.isDrained !== true ? change.machine.id : []
    }),
  )
  return state.machines.flatMap(({ id, isDrained }) => (isDrained === true && !named.has(id) ? [id] : []))
}

/** Corrects the unit counts of drained machines: the scheduler treats them as empty, but unmovable units stay. */
function loadsWithDrained(planner: Planner, { moves, loads }: DryRun, drained: readonly string[]): DryRun['loads'] {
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
  sources: UnitSourceLookup,
  explainedMax: number,
): readonly UnplacedUnit[] {
  return units.map((unit, index) => {
    const home = after.unitByName(unit)?.constraints?.home?.machine
    if (index >= explainedMax) return { unit, home, lines: [], reasons: [] }
    const explanation = explain(after, unit)
    const reasons = groupPlacementReasons(listPlacementReasons(explanation, sources))
    return { unit, home, lines: explanation.summary.slice(1), reasons }
  })
}

function summaries(planner: Planner, changed: DryRun['loads']): Pick<PlacementImpact, 'before' | 'after'> {
  const before = new Map(planner.machines().map(({ id }) => [id, planner.loadOf(id) ?? 0]))
  const after = new Map(before)
  for (const { machine, after: load } of changed) {
    if (load === undefined) after.delete(machine)
    else after.set(machine, load)
  }
  return { before: summaryOf(before), after: summaryOf(after) }
}

function summaryOf(loads: ReadonlyMap<string, number>): ClusterLoadSummary {
  let units = 0
  let busiest: ClusterLoadSummary['busiest']
  for (const [machine, load] of loads) {
    units += load
    if (busiest === undefined || load > busiest.units) busiest = { machine, units: load }
  }
  return { machines: loads.size, units, busiest }
}

/** Predicts how units would be rescheduled after one of the machine losses that `simulateMachineLosses` simulated. */
export const predictMachineLossImpact = (
  planner: Planner,
  { machines, outcome }: MachineLossOutcome,
  snapshot: ClusterSnapshot,
): PlacementImpact => predictPlacementImpact(planner, { changes: machineLossChanges(machines) }, snapshot, outcome)

/**
 * Explains the scheduling of a unit: fleetd's answer, plus the unit file lines that are responsible and changes that
 * would make the unit schedulable.
 */

import type { PlacementExplanation } from '@cluster/fleet-api'
import { toApiUnitExplanation } from '@cluster/fleet-api'
import {
  createPlanner,
  type Explanation,
  explain,
  findRemedies,
  type Planner,
  type Remedy,
  remedyText,
} from '@cluster/scheduler'
import { indexCompanions } from '@cluster/scheduler/internal'
import type { UnitOption } from '@cluster/unit-file/internal'
import { type FleetSnapshot, tiedApplicationsOf, toSchedulerUnits } from '../cluster/cluster-snapshot.ts'
import { stepWaitsOf } from '../cluster/step-progress.ts'
import { findBackup, findWayWithData } from '../data/backups.ts'
import { createUnitSourceLookup, type UnitSource } from '../files/unit-source.ts'
import { pluralize, shellQuoted } from '../text.ts'
import { listPlacementReasons, type MachinePlacementReason } from './machine-reasons.ts'
import { rebootingMachineIds, waitForRebootText } from './rebooting.ts'
import { findUnitsWithData, leaveDataCommand, stickyRemedy, unprotectedText } from './unit-data.ts'

/** A change that makes the unit schedulable, as verified by simulation. */
export type VerifiedPlacementFix = {
  readonly kind: Remedy['kind'] | 'with-data' | 'restore' | 'leave-data' | 'wait'
  readonly text: string
  /** The number of other units that the change would move. */
  readonly moves: number
  /** Other units that the change would make unschedulable. */
  readonly unplaced: readonly string[]
}

/** Where a unit runs, or why each machine refuses it and which changes would help. */
export type PlacementDiagnosis = Omit<PlacementExplanation, 'machines'> & {
  /** False if the unit is only a local file, and the answer predicts its start. */
  readonly isSubmitted: boolean
  readonly reasons: readonly MachinePlacementReason[]
  /** The text that the line numbers in `reasons` refer to. */
  readonly source: UnitSource
  /** Present only for an unschedulable unit; smallest change first. */
  readonly remedies?: readonly VerifiedPlacementFix[] | undefined
}

/**
 * Explains a unit that is stored in the cluster.
 *
 * @param told fleetd's answer, which is authoritative
 */
export function explainStoredUnit(
  told: PlacementExplanation,
  snapshot: FleetSnapshot,
  source: UnitSource,
): PlacementDiagnosis {
  const name = told.unit
  const notes = [...dataLines(snapshot, name), ...requestLines(snapshot, name)]
  return {
    ...toDiagnosis(told, snapshot, source),
    summary: [...told.summary, ...notes],
    lines: [...told.lines, ...notes],
    remedies: told.situation === 'waiting' ? testedRemedies(createPlanner(snapshot.state), name, snapshot) : undefined,
  }
}

function toDiagnosis(told: PlacementExplanation, snapshot: FleetSnapshot, source: UnitSource): PlacementDiagnosis {
  const { machines: _, ...words } = told
  const sources = createUnitSourceLookup(snapshot, new Map([[told.unit, source]]))
  return { ...words, isSubmitted: true, reasons: listPlacementReasons(told, sources), source }
}

/** The replacement, restart or move that the leader has yet to finish, and what holds it up. */
function requestLines({ steps }: FleetSnapshot, name: string): readonly string[] {
  const { kind, failure } = steps.requests.find(({ unit }) => unit === name) ?? {}
  if (kind === undefined) return []
  const request = `its requested ${kind === 'update' ? 'replacement' : kind}`
  if (failure !== undefined) return [`${request} is halted: ${failure.unit}: ${failure.reason.message}`]
  const [wait] = stepWaitsOf(steps, [name])
  return [`${request} is not done yet${wait === undefined ? '' : `; waiting for ${wait}`}`]
}

/** Where a unit without `Sticky=` has data. fleetd's own lines name the home of a sticky one. */
function dataLines(snapshot: FleetSnapshot, name: string): readonly string[] {
  const found = findUnitsWithData(snapshot).get(name)
  if (found?.kind !== 'unprotected') return []
  const left = `it has left data on ${found.leftOn.join(', ')}; "fleetctl status" shows what to do`
  return [`${unprotectedText(found)}; ${stickyRemedy}`, ...(found.leftOn.length === 0 ? [] : [left])]
}

/** Predicts where a unit that is not in the cluster would run if it were started now. */
export function predictUnitPlacement(
  name: string,
  options: readonly UnitOption[],
  snapshot: FleetSnapshot,
  source: UnitSource,
): PlacementDiagnosis {
  const { state, units, knownMachines } = snapshot
  const started = { name, options, targetState: 'launched' }
  const planner = createPlanner({ ...state, units: toSchedulerUnits([...units.values(), started], snapshot) })
  const explanation = explain(planner, name, { allRules: true, rebooting: rebootingMachineIds(knownMachines) })
  const head = `${name} is not in the cluster; ${ifStarted(explanation)}`
  return {
    ...toDiagnosis(toApiUnitExplanation(explanation), snapshot, source),
    lines: [head, ...explanation.lines.slice(1)],
    summary: [head, ...explanation.summary.slice(1)],
    isSubmitted: false,
    remedies: testedRemedies(planner, name, snapshot),
  }
}

function ifStarted({ situation, machines }: Explanation): string {
  const fitting = machines.filter(({ verdict }) => verdict.kind === 'fits').length
  const of = `${fitting} of ${pluralize(machines.length, 'machine')}`
  if (situation.kind === 'placed') return `if started, it would run on ${situation.machine}`
  if (situation.kind === 'global') return `it is global: if started, it would run on ${of}`
  if (machines.length === 0) return 'if started, it would wait: there is no machine'
  return `if started, it would wait: ${of} can run it`
}

/** Simulate at most this many candidate remedies. There is about one for each machine. */
const triesMax = 2000
const ofOneKindMax = 100

function testedRemedies(planner: Planner, unit: string, snapshot: FleetSnapshot) {
  const { knownMachines } = snapshot
  if (!planner.isUnplaced(unit)) return undefined
  const counts = new Map<Remedy['kind'], number>()
  const fixes = findRemedies(planner, unit, { most: triesMax, tries: triesMax }).flatMap((remedy) => {
    const { kind, outcome } = remedy
    const count = (counts.get(kind) ?? 0) + 1
    counts.set(kind, count)
    if (count > ofOneKindMax) return []
    const wait = waitForRebootText(remedy, knownMachines)
    return toFix(wait ? 'wait' : kind, wait ?? commandOrText(remedy), unit, outcome)
  })
  const isWait = ({ kind }: VerifiedPlacementFix): number => Number(kind === 'wait')
  return [...fixes.toSorted((one, other) => isWait(other) - isWait(one)), ...newHomeFixes(planner, unit, snapshot)]
}

/** The ways out for a sticky unit, if it would run on another machine. The one that gives its data up comes last. */
export function newHomeFixes(
  planner: Planner,
  unit: string,
  { homes, machines }: FleetSnapshot,
): readonly VerifiedPlacementFix[] {
  const home = planner.unitByName(unit)?.constraints?.home
  if (home === undefined) return []
  const applicationOf = tiedApplicationsOf(homes)
  // These commands would be refused while the home is up, and must not change another application.
  const isTied = applicationOf(unit) !== undefined
  if (isTied && (machines.has(home.machine) || applicationOf(unit) !== applicationOf(home.unit))) return []
  const units = new Map(planner.state().units.map((each) => [each.name, each]))
  const freed = indexCompanions(units)(unit).flatMap((name) => units.get(name) ?? [])
  const constraints = { move: { from: home.machine } }
  const outcome = planner.attempt(
    freed.map((each) => ({ kind: 'put-unit', unit: { ...each, machine: undefined, constraints } })),
  )
  if (!outcome.moves.some((move) => move.unit === unit && move.to !== home.machine)) return []
  const way = findWayWithData(findBackup(homes, unit), machines.has(home.machine))
  return [
    ...(way === undefined ? [] : [toFix(way.kind, way.command, unit, outcome)]),
    toFix('leave-data', leaveDataCommand(home.unit), unit, outcome),
  ]
}

function toFix(kind: VerifiedPlacementFix['kind'], text: string, unit: string, outcome: Remedy['outcome']) {
  const moves = outcome.moves.filter((move) => move.unit !== unit && move.from !== undefined).length
  return { kind, text, moves, unplaced: outcome.newlyUnplaced }
}

/** A remedy that one command carries out is shown as that command. */
function commandOrText(remedy: Remedy): string {
  if (remedy.kind === 'uncordon') return `fleetctl uncordon ${remedy.machine}`
  if (remedy.kind !== 'relabel') return remedyText(remedy)
  const labels = Object.entries(remedy.metadata).map(([key, value]) => shellQuoted(`${key}=${value}`))
  return `fleetctl machine label ${remedy.machine} ${labels.join(' ')}`
}

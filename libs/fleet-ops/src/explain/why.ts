/**
 * Why a unit is where it is, or nowhere: what the daemon says, with the lines of unit files that decide, and changes that
 * would help.
 */
import {
  createPlanner,
  type Explanation,
  explain,
  findRemedies,
  fleetPolicy,
  type Planner,
  type Remedy,
  remedyText,
  type Verdict,
} from '@cluster/scheduler'
import type { UnitOption } from '@cluster/unit-file'
import {
  type ClusterSnapshot,
  type ListedUnit,
  plannedUnits,
  stateForOriginalFleet,
} from '../cluster/cluster-snapshot.ts'
import { createFileLines, sourcesIn, type UnitSource } from '../files/unit-source.ts'
import { type MachineReason, pluralize, reasonsOf } from './machine-reasons.ts'

/** A change that would give the unit a place; it was tried. */
export type TestedRemedy = {
  readonly kind: Remedy['kind']
  readonly text: string
  /** Other units that it moves. */
  readonly moves: number
  /** Other units that it leaves without a place. */
  readonly unplaced: readonly string[]
}

/** What becomes of a unit, as a daemon says it. */
export type DaemonExplanation = {
  readonly unit: string
  /** The kind of a `Situation`, or a word of a later daemon. */
  readonly situation: string
  readonly machineId?: string | undefined
  /** For a person, one line each; `summary` without what single machines say. */
  readonly lines: readonly string[]
  readonly summary: readonly string[]
  readonly machines: readonly (Omit<MachineReason, 'line'> & { readonly verdict?: Verdict | undefined })[]
}

export type WhyAnswer = Omit<DaemonExplanation, 'machines'> & {
  /** `false`: it is a file here, and the answer is what would be if it were started. */
  readonly isSubmitted: boolean
  readonly reasons: readonly MachineReason[]
  /** The text that lines of the unit are of. */
  readonly source: UnitSource
  /** For a unit that no machine can run, the smallest change first; `undefined` for any other. */
  readonly remedies?: readonly TestedRemedy[] | undefined
}

/**
 * Of a unit in the cluster.
 *
 * @param told by the daemon, which has the last word; an original one cannot tell, and its rules are followed here
 */
export function explainStoredUnit(
  told: DaemonExplanation | 'unsupported',
  unit: ListedUnit,
  snapshot: ClusterSnapshot,
  source: UnitSource,
): WhyAnswer {
  const { name } = unit
  const sources = sourcesIn(snapshot, new Map([[name, source]]))
  if (told === 'unsupported') {
    const state = stateForOriginalFleet(snapshot)
    const here = explain(state, name, { policy: fleetPolicy })
    const remedies = testedRemedies(createPlanner(state, fleetPolicy), name)
    const { machineId } = unit
    return { ...answerOf(here), machineId, isSubmitted: true, reasons: reasonsOf(here, sources), source, remedies }
  }
  const { machines, ...words } = told
  const lineOf = createFileLines(sources)
  const reasons = machines.map(({ verdict, ...reason }) => ({ ...reason, line: verdict && lineOf(name, verdict) }))
  const remedies = told.situation === 'waiting' ? testedRemedies(createPlanner(snapshot.state), name) : undefined
  return { ...words, isSubmitted: true, reasons, source, remedies }
}

/** Of a unit that is not in the cluster: what would be if it were started now. */
export function explainIfStarted(
  name: string,
  options: readonly UnitOption[],
  snapshot: ClusterSnapshot,
  source: UnitSource,
): WhyAnswer {
  const units = plannedUnits([...snapshot.units.values(), { name, options, targetState: 'launched' }])
  const planner = createPlanner({ ...snapshot.state, units })
  const explanation = explain(planner, name)
  const head = `${name} is not in the cluster; ${ifStarted(explanation)}`
  const { lines, summary, ...answer } = answerOf(explanation)
  return {
    ...answer,
    lines: [head, ...lines.slice(1)],
    summary: [head, ...summary.slice(1)],
    isSubmitted: false,
    reasons: reasonsOf(explanation, sourcesIn(snapshot, new Map([[name, source]]))),
    source,
    remedies: testedRemedies(planner, name),
  }
}

const answerOf = ({ unit, situation, lines, summary }: Explanation): Omit<DaemonExplanation, 'machines'> => ({
  unit,
  situation: situation.kind,
  machineId: situation.kind === 'placed' ? situation.machine : undefined,
  lines,
  summary,
})

function ifStarted({ situation, machines }: Explanation): string {
  const fitting = machines.filter(({ verdict }) => verdict.kind === 'fits').length
  const of = `${fitting} of ${pluralize(machines.length, 'machine')}`
  if (situation.kind === 'placed') return `if started, it would run on ${situation.machine}`
  if (situation.kind === 'global') return `it is global: if started, it would run on ${of}`
  if (machines.length === 0) return 'if started, it would wait: there is no machine'
  return `if started, it would wait: ${of} can run it`
}

/** At most this many ideas are tried: one for each machine, and those that concern none. */
const triesMax = 2000
const ofOneKindMax = 100

function testedRemedies(planner: Planner, unit: string): readonly TestedRemedy[] | undefined {
  if (!planner.isUnplaced(unit)) return undefined
  const counts = new Map<Remedy['kind'], number>()
  return findRemedies(planner, unit, { most: triesMax, tries: triesMax }).flatMap((remedy) => {
    const { kind, outcome } = remedy
    const count = (counts.get(kind) ?? 0) + 1
    counts.set(kind, count)
    if (count > ofOneKindMax) return []
    const moves = outcome.moves.filter((move) => move.unit !== unit && move.from !== undefined).length
    return [{ kind, text: remedyText(remedy), moves, unplaced: outcome.newlyUnplaced }]
  })
}

/** Explains a unit's placement: the verdict for each machine, and the state of the units that it waits for. */
import type { ClusterState, Machine, Unit } from '../model.ts'
import { compareUtf8 } from '../order.ts'
import { createPlanner, type Planner } from '../planner.ts'
import type { Policy } from '../policy.ts'
import { isConflict } from '../rules/conflict.ts'
import { isNotDrained, withoutDrainedMachines } from '../rules/drain.ts'
import { hasMetadata } from '../rules/metadata.ts'
import type { MachineVerdict, PlacementVerdict } from '../rules/placement-rules.ts'
import { shouldBeScheduled } from '../rules/target-state.ts'
import { computeTargetUnits } from '../rules/target-units.ts'
import type {
  ExplainOptions,
  Explanation,
  MachineExplanation,
  MachineOfPeerState,
  PlacementStatus,
} from './explanation.ts'
import { explanationLines } from './explanation-lines.ts'
import { findMachineOfCycles } from './machine-of-cycles.ts'
import { createDecidingLineFinder } from './rule-line.ts'

/**
 * Explains where a unit runs, or why it cannot. A cluster state is planned first, so the answer describes the cluster
 * after the engine's tasks. A planner is queried as it is.
 * @throws SchedulerError scheduler/duplicate-machine, scheduler/duplicate-unit
 */
export function explain(
  cluster: ClusterState | Planner,
  unitName: string,
  { policy, textOf, allRules = false }: ExplainOptions = {},
): Explanation {
  const isHeld = 'apply' in cluster
  const before = isHeld ? cluster.unitByName(unitName) : cluster.units.find(({ name }) => name === unitName)
  const isGlobal = before?.requirements.global === true
  // The engine plans without drained machines; global units stay on them.
  const drained =
    isHeld || isGlobal || before === undefined ? [] : cluster.machines.filter((machine) => !isNotDrained(machine))
  const planner = isHeld ? cluster : createPlanner(isGlobal ? cluster : withoutDrainedMachines(cluster), policy)
  const { unitByName } = planner
  const unit = unitByName(unitName)
  const firstVerdicts =
    unit !== undefined && isGlobal
      ? globalVerdicts(planner, unit)
      : withDrained(planner.ableToRun(unitName), drained, unit?.machine)
  const verdicts = allRules ? withOtherFailures(firstVerdicts, withMachines(planner, drained), unitName) : firstVerdicts
  const lineOf = textOf && createDecidingLineFinder(textOf)
  const facts = {
    unit: unitName,
    targetState: unit?.targetState,
    situation:
      unit === undefined
        ? unknown(planner, unitName)
        : situationOf(planner, unit, { from: before?.machine, verdicts, drained: drained.map(({ id }) => id) }),
    machines: lineOf ? verdicts.map((each) => ({ ...each, line: lineOf(unitName, each.verdict) })) : verdicts,
    home: unit?.constraints?.home,
    peers: (unit?.requirements.machineOf ?? []).map((peer) => peerState(unitByName, peer, planner.policy)),
    cycle: planner.isUnplaced(unitName) ? cycleAhead(unitByName, unitName) : undefined,
  }
  return { ...facts, ...explanationLines(facts) }
}

/** Adds a placement verdict for each drained machine: it accepts no unit, but keeps those that fit nowhere else. */
function withDrained(verdicts: readonly MachineVerdict[], drained: readonly Machine[], here: string | undefined) {
  const ofDrained = drained.map(
    ({ id }): MachineVerdict => ({ machine: id, verdict: id === here ? fits : { kind: 'cordoned' } }),
  )
  return [...verdicts, ...ofDrained].sort((one, other) => compareUtf8(one.machine, other.machine))
}

/** A planner that also knows the drained machines, as cordoned ones, so that their rules can be evaluated. */
function withMachines(planner: Planner, drained: readonly Machine[]): Planner {
  if (drained.length === 0) return planner
  const state = planner.state()
  const machines = [...state.machines, ...drained.map((machine) => ({ ...machine, isCordoned: true }))]
  return createPlanner({ ...state, machines, unconfirmedMachines: [] }, planner.policy)
}

const withOtherFailures = (verdicts: readonly MachineVerdict[], planner: Planner, unit: string) =>
  verdicts.map((each): MachineExplanation => {
    const failures = each.verdict.kind === 'fits' ? [] : planner.failedRules(unit, each.machine)
    const first = failures.findIndex(({ kind }) => kind === each.verdict.kind)
    return first < 0 || failures.length === 1 ? each : { ...each, otherFailures: failures.toSpliced(first, 1) }
  })

/** Suggests existing names that differ only in suffix, instance or case. */
function unknown(planner: Planner, name: string): PlacementStatus {
  const stem = (text: string): string => text.toLowerCase().split(/[@.]/)[0] ?? ''
  const names = planner.state().units.map((unit) => unit.name)
  return { kind: 'unknown', similar: names.filter((each) => stem(each) === stem(name)).slice(0, 5) }
}

type Surroundings = {
  /** The unit's machine before the planner's first plan. */
  readonly from: string | undefined
  readonly verdicts: readonly MachineVerdict[]
  /** IDs of drained machines, which the planner was not given. */
  readonly drained: readonly string[]
}

function situationOf(planner: Planner, unit: Unit, { from, verdicts, drained }: Surroundings): PlacementStatus {
  if (!shouldBeScheduled(unit, planner.policy)) return { kind: 'not-wanted', reason: whyNotWanted(unit) }
  if (unit.requirements.global) {
    const fitting = verdicts.filter(({ verdict }) => verdict.kind === 'fits')
    return { kind: 'global', machines: fitting.map(({ machine }) => machine) }
  }
  const { machine } = unit
  if (machine === from && machine !== undefined) {
    if (drained.includes(machine)) {
      return { kind: 'placed', machine, isConfirmed: true, isDrained: true, isHeld: unit.constraints?.isHeld }
    }
    const isConfirmed = planner.loadOf(machine) !== undefined
    if (isConfirmed || !planner.isUnplaced(unit.name)) return { kind: 'placed', machine, isConfirmed }
    return { kind: 'waiting', lost: machine }
  }
  const planned = planner.firstPlan.tasks.find((task) => task.unit === unit.name)?.reason
  const reason = from !== undefined && drained.includes(from) ? `${from} is drained` : planned
  if (machine === undefined) return { kind: 'waiting', from, reason: from === undefined ? undefined : reason }
  return { kind: 'about-to-move', machine, from, reason: reason ?? '' }
}

function whyNotWanted(unit: Unit): 'inactive' | 'target-state-missing' | 'target-state-unknown' {
  if (unit.targetState !== undefined) return 'inactive'
  return unit.unknownTargetState === undefined ? 'target-state-missing' : 'target-state-unknown'
}

/** Whether each machine would run a global unit. Its agent decides that, not the engine, so the agent's rules apply. */
function globalVerdicts(planner: Planner, unit: Unit): readonly MachineVerdict[] {
  const { machines, units } = planner.state()
  const globals = units.filter(({ requirements }) => requirements.global)
  const scheduled = new Map(machines.map(({ id }): [string, Unit[]] => [id, []]))
  for (const each of units) if (!each.requirements.global) scheduled.get(each.machine ?? '')?.push(each)
  const rivals = new Set(units.filter((other) => isConflict(unit, other)))
  const engineVerdicts = planner.ableToRun(unit.name)
  return machines.map((machine, index): MachineVerdict => {
    const verdict = engineVerdicts[index]?.verdict ?? fits
    if (!hasMetadata(unit.requirements.metadata, machine.metadata)) return { machine: machine.id, verdict }
    const others = [...globals, ...(scheduled.get(machine.id) ?? [])]
    if (!others.some((other) => rivals.has(other))) return { machine: machine.id, verdict: fits }
    const { refused } = computeTargetUnits({ machines: [], units: others }, machine, planner.policy)
    return { machine: machine.id, verdict: refused.find((each) => each.unit === unit.name)?.verdict ?? fits }
  })
}

const fits: PlacementVerdict = { kind: 'fits' }

type Find = Planner['unitByName']

function peerState(find: Find, peer: string, policy: Policy): MachineOfPeerState {
  const unit = find(peer)
  if (unit === undefined) return { peer, kind: 'missing' }
  if (!shouldBeScheduled(unit, policy)) return { peer, kind: 'inactive' }
  if (unit.requirements.global) return { peer, kind: 'global' }
  return unit.machine === undefined ? { peer, kind: 'waiting' } : { peer, kind: 'placed', machine: unit.machine }
}

/** The first cycle that is reachable from the unit along `MachineOf=`. */
function cycleAhead(find: Find, name: string): readonly string[] | undefined {
  const ahead = new Set([name])
  for (const each of ahead) for (const peer of find(each)?.requirements.machineOf ?? []) ahead.add(peer)
  return findMachineOfCycles([...ahead].flatMap((each) => find(each) ?? []))[0]
}

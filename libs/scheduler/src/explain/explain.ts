/** Explains a unit's placement: the verdict for each machine, and the state of the units that it waits for. */

import { argumentRules, compareUtf8, partitionPoint } from '@cluster/prelude'
import { check, readState } from '../input.ts'
import type { ClusterInput, ClusterState, Machine, Unit } from '../model.ts'
import { plannerOptionKeys, refuseUnknownKeys } from '../options.ts'
import { createPlanner, createPlannerYielding, isPlanner, type Planner } from '../planner.ts'
import { matchesMetadata } from '../rules/api-metadata.ts'
import { isConflict } from '../rules/conflict.ts'
import { isNotDrained, withoutDrainedMachines } from '../rules/drain.ts'
import { amountOf, freeAmount, hardNeeds, isKnownCapacity } from '../rules/resources.ts'
import { groupNameOf } from '../rules/spread.ts'
import { shouldBeScheduled } from '../rules/target-state.ts'
import { computeTargetUnits } from '../rules/target-units.ts'
import type { MachineVerdict, PlacementVerdict } from '../rules/verdict.ts'
import { runSync } from '../run-sync.ts'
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
 * @throws SchedulerError as `createPlanner` does
 */
export function explain<UnitData = unknown, MachineData = unknown>(
  cluster: ClusterInput<UnitData, MachineData> | Planner<UnitData, MachineData>,
  unitName: string,
  options: ExplainOptions<UnitData, MachineData> = {},
): Explanation {
  check.argument('unitName', unitName, argumentRules.string)
  check.members('options', options, { textOf: argumentRules.optional(argumentRules.function) })
  return runSync(explainYielding(isPlanner(cluster) ? cluster : readState(cluster), unitName, options))
}

/** Like `explain`, but yields while it plans a large cluster. */
export function* explainYielding<UnitData = unknown, MachineData = unknown>(
  cluster: ClusterState<UnitData, MachineData> | Planner<UnitData, MachineData>,
  unitName: string,
  options: ExplainOptions<UnitData, MachineData>,
): Generator<undefined, Explanation, undefined> {
  const isHeld = isPlanner(cluster)
  if (isHeld)
    refuseUnknownKeys(
      options,
      ['textOf', 'allRules', 'rebooting', 'policy'],
      'the options',
      '; a planner has its own rules',
    )
  else refuseUnknownKeys(options, ['textOf', 'allRules', 'rebooting', ...plannerOptionKeys], 'the options')
  const { textOf, allRules = false, rebooting = [], ...rules } = options
  const before = isHeld ? cluster.unitByName(unitName) : cluster.units.find(({ name }) => name === unitName)
  const isGlobal = before?.requirements.global === true
  // The engine plans without drained machines; global units stay on them.
  const drained =
    isHeld || isGlobal || before === undefined ? [] : cluster.machines.filter((machine) => !isNotDrained(machine))
  const planner: Planner = isHeld
    ? cluster
    : yield* createPlannerYielding(isGlobal ? cluster : withoutDrainedMachines(cluster), rules)
  const { unitByName } = planner
  const unit = unitByName(unitName)
  const firstVerdicts =
    unit !== undefined && isGlobal
      ? globalVerdicts(planner, unit)
      : withDrained(planner.ableToRun(unitName), drained, unit?.machine)
  const verdicts = withReboots(
    allRules ? withOtherFailures(firstVerdicts, withMachines(planner, drained), unitName) : firstVerdicts,
    rebooting,
  )
  const lineOf = textOf && createDecidingLineFinder(textOf)
  const drainedIds = drained.map(({ id }) => id)
  const situation =
    unit === undefined
      ? unknown(planner, unitName)
      : situationOf(planner, unit, { from: before?.machine, verdicts, drained: drainedIds })
  const hosts = situation.kind === 'global' ? situation.machines : 'machine' in situation ? [situation.machine] : []
  const exceededLimits = planner.exceededLimits(unitName)
  const facts = {
    unit: unitName,
    targetState: unit?.targetState,
    situation,
    ...(unit && hosts.length > 0 && { ...overcommitOf(planner, unit, hosts), ...spreadOf(planner, unit) }),
    ...(unit && situation.kind === 'waiting' && queueOf(planner, unit)),
    ...(exceededLimits.length > 0 && { exceededLimits }),
    machines: lineOf ? verdicts.map((each) => ({ ...each, line: lineOf(unitName, each.verdict) })) : verdicts,
    home: unit?.constraints?.home,
    peers: (unit?.requirements.machineOf ?? []).map((peer) => peerState(planner, peer, drainedIds)),
    cycle: planner.isUnplaced(unitName) ? cycleAhead(unitByName, unitName) : undefined,
  }
  return { ...facts, ...explanationLines(facts, rebooting) }
}

function withReboots(verdicts: readonly MachineExplanation[], rebooting: readonly string[]) {
  const mark = (verdict: PlacementVerdict): PlacementVerdict =>
    verdict.kind === 'cordoned' ? { ...verdict, isRebooting: true } : verdict
  return verdicts.map((each): MachineExplanation => {
    if (!rebooting.includes(each.machine)) return each
    const { verdict, otherFailures } = each
    return { ...each, verdict: mark(verdict), ...(otherFailures && { otherFailures: otherFailures.map(mark) }) }
  })
}

function overcommitOf(planner: Planner, unit: Unit, hosts: readonly string[]): Pick<Explanation, 'overcommitted'> {
  const needs = hardNeeds(unit.needs, planner.rankOnly)
  if (needs.length === 0) return {}
  const ids = new Set(hosts)
  const overcommitted = planner.machines().flatMap(({ id, capacity }) =>
    (ids.has(id) ? needs : []).flatMap(({ resource }) => {
      const declared = amountOf(capacity, resource)
      const missing = -freeAmount(declared, amountOf(planner.allocatedOn(id), resource) ?? 0)
      return missing > 0 && isKnownCapacity(resource, declared) ? { machine: id, resource, missing } : []
    }),
  )
  return overcommitted.length === 0 ? {} : { overcommitted }
}

/** The order of names is no queue, so it is not reported. */
function queueOf(
  { unplaced, unitByName }: Planner,
  { name, priority = 0, keepsOrder }: Unit,
): Pick<Explanation, 'queue'> {
  const queue = unplaced()
  const isHigher = (other: string): boolean => (unitByName(other)?.priority ?? 0) > priority
  const ahead = keepsOrder ? queue.indexOf(name) : partitionPoint(queue, isHigher)
  const [first] = queue
  return first === undefined || ahead <= 0 ? {} : { queue: { priority, ahead, first } }
}

function spreadOf(planner: Planner, unit: Unit): Pick<Explanation, 'spread'> {
  const [key, group] = [unit.settings?.spread, groupNameOf(unit)]
  if (key === undefined || key === 'machine' || group === undefined || unit.requirements.global) return {}
  const { machines, units } = planner.state()
  const values = new Map(
    machines.map(({ id, metadata = {} }) => [id, Object.hasOwn(metadata, key) ? metadata[key] : '']),
  )
  const counts = new Map(Array.from(values.values(), (value = '') => [value, 0]))
  for (const instance of units) {
    const value = values.get(instance.machine ?? '')
    if (value === undefined || instance.constraints?.isSpare || groupNameOf(instance) !== group) continue
    counts.set(value, (counts.get(value) ?? 0) + 1)
  }
  const instances = [...counts].sort(([one, some], [other, more]) => more - some || compareUtf8(one, other))
  return { spread: { key, instances } }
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
  return createPlanner({ ...state, machines, unconfirmedMachines: [] }, planner.options)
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
    const objection = verdicts.find((each) => each.machine === machine)?.verdict.kind
    if (objection === 'metadata' || objection === 'label')
      return { kind: 'placed', machine, isConfirmed, lacksLabel: true }
    if (isConfirmed || !planner.isUnplaced(unit.name)) return { kind: 'placed', machine, isConfirmed }
    return { kind: 'waiting', lost: machine }
  }
  const planned = planner.firstPlan.tasks.find((task) => task.unit === unit.name)?.reason
  const reason = from !== undefined && drained.includes(from) ? ({ kind: 'drained', machine: from } as const) : planned
  if (machine === undefined) return { kind: 'waiting', from, reason: from === undefined ? undefined : reason }
  return { kind: 'about-to-move', machine, from, reason }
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
    if (!matchesMetadata(unit, machine)) return { machine: machine.id, verdict }
    const others = [...globals, ...(scheduled.get(machine.id) ?? [])]
    if (!others.some((other) => rivals.has(other))) return { machine: machine.id, verdict: fits }
    const { refused } = computeTargetUnits({ machines: [], units: others }, machine, planner.policy)
    return { machine: machine.id, verdict: refused.find((each) => each.unit === unit.name)?.verdict ?? fits }
  })
}

const fits: PlacementVerdict = { kind: 'fits' }

function peerState(
  { unitByName, isUnplaced, policy }: Planner,
  peer: string,
  drained: readonly string[],
): MachineOfPeerState {
  const unit = unitByName(peer)
  if (unit === undefined) return { peer, kind: 'missing' }
  if (!shouldBeScheduled(unit, policy)) return { peer, kind: 'inactive' }
  if (unit.requirements.global) return { peer, kind: 'global' }
  const { machine } = unit
  // A unit that fits nowhere else stays assigned to its lost machine.
  const waits = machine === undefined || (isUnplaced(peer) && !drained.includes(machine))
  return waits ? { peer, kind: 'waiting' } : { peer, kind: 'placed', machine }
}

/** The first cycle that is reachable from the unit along `MachineOf=`. */
function cycleAhead(find: Planner['unitByName'], name: string): readonly string[] | undefined {
  const ahead = new Set([name])
  for (const each of ahead) for (const peer of find(each)?.requirements.machineOf ?? []) ahead.add(peer)
  return findMachineOfCycles([...ahead].flatMap((each) => find(each) ?? []))[0]
}

/**
 * An independent checker for plans and placements. It shares no index with the planner: it matches globs one by one and
 * examines each machine as a whole. Used by tests, and by callers that want to verify a plan.
 */

import { applyTasks } from '../apply-tasks.ts'
import type { ClusterState, EngineTask, Machine, Unit } from '../model.ts'
import { compareUtf8 } from '../order.ts'
import { defaultPolicy, type Policy } from '../policy.ts'
import { isConflict, isReplacing } from './conflict.ts'
import { hasMetadata, missingMetadata } from './metadata.ts'
import { matchesMachineId } from './placement-rules.ts'
import { shouldBeScheduled } from './target-state.ts'

/** A placement rule that a plan violates for one unit. */
export type PlanViolation = {
  readonly unit: string
  readonly rule: /** A task on a unit that the state does not have. */
    | 'unknown-unit'
    /** A task takes a unit off a machine that it is not on. */
    | 'not-there'
    /** A task puts a unit on a machine while it has one. */
    | 'already-placed'
    /** A task puts a unit on a machine that takes no further units. */
    | 'cordoned'
    /** The unit is on a machine that is not alive, or a task puts it there. */
    | 'machine-gone'
    /** The unit has a machine although it should not run. */
    | 'inactive'
    /** A global unit is assigned to one machine in the registry, although the policy clears such placements. */
    | 'global'
    /** The registry has a placement for a unit that does not exist, although the policy clears such placements. */
    | 'orphan-target'
    /** The unit has a home, and is on another machine. */
    | 'home'
    /** A task takes a held unit off its drained machine, and no move asks for that. */
    | 'held'
    /** The machine's fleetd does not implement the key `other`. */
    | 'unsupported'
    | 'machine-id'
    /** The machine lacks required metadata; `other` is the key. */
    | 'metadata'
    /** A `MachineOf=` peer is not on the machine; `other` is its name. */
    | 'peer-missing'
    /** The unit shares its machine with `other`, which `Conflicts=` or a fixed port forbids. */
    | 'conflict'
    /** The unit `other` on the same machine names this unit in `Replaces=`, and another machine fits this one. */
    | 'replaced'
  readonly machine?: string | undefined
  /** The other unit or the metadata key that the violation is about. */
  readonly other?: string | undefined
  /** The violation as text. */
  readonly message: string
}

/**
 * Returns the tasks that cannot be carried out in the given order, and all violations in the resulting placement.
 * Leaving a unit unplaced is no violation.
 */
export function checkPlan(
  state: ClusterState,
  tasks: readonly EngineTask[],
  policy: Policy = defaultPolicy,
): readonly PlanViolation[] {
  const after = applyTasks(state, tasks)
  return [...checkTasks(state, tasks), ...checkHeld(state, tasks, policy), ...checkPlacement(after, policy)]
}

function checkHeld(state: ClusterState, tasks: readonly EngineTask[], policy: Policy): readonly PlanViolation[] {
  const live = new Set(state.machines.map(({ id }) => id))
  const moving = new Set(state.units.flatMap(({ constraints }) => constraints?.move?.from ?? []))
  const held = new Set(
    state.units.flatMap((unit) => {
      const { name, machine = '', constraints } = unit
      const mustStay = constraints?.isHeld && shouldBeScheduled(unit, policy) && isAllowedByHome(unit, machine)
      return mustStay && !live.has(machine) && !moving.has(machine) ? name : []
    }),
  )
  return tasks.flatMap(({ kind, unit, machine }) =>
    kind === 'unschedule' && held.has(unit)
      ? { unit, rule: 'held' as const, machine, message: `${unit} is held on ${machine}` }
      : [],
  )
}

const isAllowedByHome = ({ constraints: { home, move } = {} }: Unit, machine: string): boolean =>
  home === undefined || [home.machine, move?.to].includes(machine)

function checkTasks(state: ClusterState, tasks: readonly EngineTask[]): readonly PlanViolation[] {
  const orphans = state.orphanTargets ?? []
  const known = new Set([...state.units.map(({ name }) => name), ...orphans.map(({ unit }) => unit)])
  const live = new Map(state.machines.map((machine) => [machine.id, machine]))
  const places = new Map<string, string>(orphans.map(({ unit, machine }) => [unit, machine]))
  for (const { name, machine } of state.units) if (machine !== undefined) places.set(name, machine)
  return tasks.flatMap(({ kind, unit, machine }): readonly PlanViolation[] => {
    const broken = (rule: PlanViolation['rule'], message: string): PlanViolation => ({ unit, rule, machine, message })
    const place = places.get(unit)
    if (!known.has(unit)) return [broken('unknown-unit', `there is no unit ${unit} to ${kind}`)]
    if (kind === 'unschedule') {
      if (place !== machine) return [broken('not-there', `${unit} is not on ${machine}`)]
      places.delete(unit)
      return []
    }
    const problems: PlanViolation[] = []
    if (place === undefined) places.set(unit, machine)
    else problems.push(broken('already-placed', `${unit} is on ${place} already`))
    const target = live.get(machine)
    if (target === undefined) problems.push(broken('machine-gone', `${machine} is not alive`))
    if (target?.isCordoned === true) problems.push(broken('cordoned', `${machine} takes no further units, nor ${unit}`))
    return problems
  })
}

/**
 * Returns all violations in a placement, in name order. Units on unconfirmed or lost machines are skipped if the policy
 * lets them stay there.
 */
export function checkPlacement(state: ClusterState, policy: Policy = defaultPolicy): readonly PlanViolation[] {
  const spared = new Set(policy.unconfirmedLoss === 'keep-units' ? state.unconfirmedMachines : [])
  const scene = sceneOf(state, policy)
  const orphans = policy.staleTargets === 'cleared' ? (state.orphanTargets ?? []) : []
  const ofOrphans = orphans.map(({ unit, machine }): PlanViolation => {
    return { unit, rule: 'orphan-target', machine, message: `${machine} is kept for ${unit}, which does not exist` }
  })
  const ofUnits = state.units.flatMap((unit): readonly PlanViolation[] => {
    const { name, machine: id } = unit
    if (id === undefined) return []
    const broken: Report = (rule, message, other) => [
      { unit: name, rule, machine: id, other, message: `${name} is on ${id}: ${message}` },
    ]
    if (unit.requirements.global) {
      return policy.staleTargets === 'cleared' ? broken('global', 'global units have no target') : []
    }
    if (!shouldBeScheduled(unit, policy)) return broken('inactive', 'it should not run')
    const here = scene.get(id)
    if (here !== undefined)
      return [...checkUnit(unit, here, broken), ...checkReplaced(unit, here, scene, policy, broken)]
    if (!isAllowedByHome(unit, id)) return broken('home', 'that is not its home')
    // This checker does not verify that no other machine would fit a unit that stays on a lost one.
    const isSpared = policy.lostPlaces === 'kept-until-another-fits' || spared.has(id) || unit.constraints?.isHeld
    return isSpared ? [] : broken('machine-gone', 'that machine is not alive')
  })
  return [...ofOrphans, ...ofUnits].sort((one, other) => compareUtf8(one.unit, other.unit))
}

type Report = (rule: PlanViolation['rule'], message: string, other?: string) => readonly PlanViolation[]

/** A live machine and its units. */
type Place = {
  readonly machine: Machine
  /** Scheduled units that should run. */
  readonly scheduled: readonly Unit[]
  /** The scheduled units, and the global units that do not conflict with them. */
  readonly present: readonly Unit[]
  /** The same machine with other scheduled units. */
  readonly with: (scheduled: readonly Unit[]) => Place
}

/** The live machines by ID. */
type MachinesById = ReadonlyMap<string, Place>

function sceneOf({ machines, units }: ClusterState, policy: Policy): MachinesById {
  const globals = units
    .filter(
      (unit) => unit.requirements.global && (policy.inactiveGlobals === 'counted' || shouldBeScheduled(unit, policy)),
    )
    .sort((one, other) => compareUtf8(one.name, other.name))
  const onMachine = new Map<string, Unit[]>(machines.map(({ id }) => [id, []]))
  for (const unit of units) {
    if (!unit.requirements.global && shouldBeScheduled(unit, policy)) onMachine.get(unit.machine ?? '')?.push(unit)
  }
  const placeOf = (machine: Machine, scheduled: readonly Unit[]): Place => ({
    machine,
    scheduled,
    present: withGlobals(machine, scheduled, globals),
    with: (others) => placeOf(machine, others),
  })
  return new Map(machines.map((machine) => [machine.id, placeOf(machine, onMachine.get(machine.id) ?? [])]))
}

/** In a conflict, a scheduled unit wins over a global one. Between two global units the smaller name wins. */
function withGlobals(machine: Machine, scheduled: readonly Unit[], globals: readonly Unit[]): readonly Unit[] {
  const present = [...scheduled]
  for (const unit of globals) {
    if (!hasMetadata(unit.requirements.metadata, machine.metadata)) continue
    if (!present.some((other) => isConflict(unit, other))) present.push(unit)
  }
  return present
}

function checkUnit(unit: Unit, { machine, scheduled, present }: Place, broken: Report): readonly PlanViolation[] {
  const { machineId, metadata } = unit.requirements
  return [
    ...(isAllowedByHome(unit, machine.id) ? [] : broken('home', 'that is not its home')),
    ...(unit.settings?.agentKeys ?? [])
      .filter((key) => machine.unsupportedKeys?.includes(key))
      .flatMap((key) => broken('unsupported', `that fleetd does not implement ${key}=`, key)),
    ...(machineId === undefined || matchesMachineId(machineId, machine.id)
      ? []
      : broken('machine-id', `it requires machine ${machineId}`)),
    ...missingMetadata(metadata, machine.metadata).flatMap(({ key, allowed }) =>
      broken('metadata', `it requires ${allowed.map((value) => `${key}=${value}`).join(' or ')}`, key),
    ),
    ...missingPeers(unit, present).flatMap((peer) => broken('peer-missing', `${peer} is not there`, peer)),
    ...scheduled
      .filter((other) => isConflict(unit, other))
      .flatMap(({ name }) => broken('conflict', `it conflicts with ${name}`, name)),
  ]
}

const missingPeers = ({ requirements }: Unit, present: readonly Unit[]): readonly string[] =>
  [...new Set(requirements.machineOf)].filter((peer) => !present.some(({ name }) => name === peer))

/**
 * Reports a unit that shares a machine with one that `Replaces=` it. Our default policy allows that while no other
 * machine fits; fleet 1.0 never does (docs/rules/fleet.md trap 9).
 */
function checkReplaced(unit: Unit, here: Place, scene: MachinesById, { replacement }: Policy, broken: Report) {
  const by = here.present.filter((other) => isReplacing(other, unit))
  if (by.length === 0) return []
  const isRepaired = replacement === 'replaced-unit-if-it-fits'
  const to = isRepaired ? destinationOf(unit, here, scene) : undefined
  if (isRepaired && to === undefined) return []
  const remedy = to === undefined ? '' : `, and ${to.machine.id} would take it`
  return by.flatMap(({ name }) => broken('replaced', `${name} replaces it${remedy}`, name))
}

/** A machine that fits the unit and its `MachineOf=` dependents; none if the move breaks another `MachineOf=`. */
function destinationOf(unit: Unit, here: Place, scene: MachinesById): Place | undefined {
  const group = new Set([unit])
  for (const { name } of group) {
    for (const other of here.scheduled) if (other.requirements.machineOf.includes(name)) group.add(other)
  }
  const left = here.with(here.scheduled.filter((other) => !group.has(other)))
  if (left.present.some((other) => missingPeers(other, left.present).length > 0)) return undefined
  return [...scene.values()].find((place) => place !== here && takesAll(place, [...group]))
}

function takesAll(place: Place, group: readonly Unit[]): boolean {
  if (group.length === 0) return true
  const next = group.find((unit) => fits(unit, place))
  if (next === undefined) return false
  const others = group.filter((unit) => unit !== next)
  return takesAll(place.with([...place.scheduled, next]), others)
}

function fits(unit: Unit, place: Place): boolean {
  const { id, isCordoned } = place.machine
  const { from, to, avoid = [] } = unit.constraints?.move ?? {}
  if (isCordoned === true || (to === undefined ? [from, ...avoid].includes(id) : to !== id)) return false
  if (checkUnit(unit, place, (rule, message) => [{ unit: unit.name, rule, message }]).length > 0) return false
  return !place.present.some((other) => isConflict(unit, other) || isReplacing(unit, other) || isReplacing(other, unit))
}

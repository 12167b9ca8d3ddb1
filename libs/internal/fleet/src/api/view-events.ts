/**
 * Derives the events of a watch with details from two views of the cluster. A view shares the objects that have not
 * changed with the view before, so comparing them finds every change, however long ago the earlier view was.
 */
import type { ApplicationStatus, ServerEvent } from '@cluster/fleet-api'
import type { StoredApplication } from '@cluster/rollout'
import type { ClusterView, RegistryUnit } from '../registry/cluster-view.ts'
import { setOrDelete } from '../registry/snapshot-map.ts'
import { presenceOf } from '../registry/unit-statuses.ts'
import type { YieldingComputation } from '../yielding.ts'
import { describeApplication, withoutInstances } from './application-status.ts'
import { knownMachines } from './inventory.ts'
import { toFleetUnitState } from './states.ts'
import { toHomes, toSteps } from './steps.ts'
import type { UnitTimes } from './unit-times.ts'
import { toFleetUnit } from './units.ts'

type ViewEventsInput = {
  readonly view: ClusterView
  readonly nowMs: number
  /** Whether the previous view was current a moment ago, so that a change can be dated now. */
  readonly isContinuous: boolean
  /** The applications with their revisions. An object stays the same while its application does. */
  readonly applications: ReadonlyMap<string, StoredApplication>
  /** Units whose times have been read from the event log since the previous call. */
  readonly retimed: readonly string[]
}

/** The ages of transitions, and whether an update is stuck, change with time alone. They are computed this often. */
const agingMs = 2000
/** Yield to the event loop after this many events. */
const batchSize = 500

/** Returns the function that emits what may have changed since its previous call. It may emit an event again. */
export function createViewEvents(times: UnitTimes, onEvent: (event: ServerEvent) => void) {
  let previous: ViewEventsInput | undefined
  let agedAtMs = 0
  let machineIds: readonly string[] = []
  let emitted = 0
  const usesByHash = new Map<string, number>()
  const statuses = new Map<string, ApplicationStatus>()

  const emit = (event: ServerEvent): void => {
    emitted++
    onEvent(event)
  }
  function* pause(): YieldingComputation<void> {
    if (emitted < batchSize) return
    emitted = 0
    yield
  }

  const countUse = (unit: RegistryUnit | undefined, change: 1 | -1): void => {
    if (unit === undefined) return
    const { hash, options } = unit
    const uses = usesByHash.get(hash) ?? 0
    setOrDelete(usesByHash, hash, uses + change || undefined)
    if (uses === 0) emit({ kind: 'text', hash, options })
  }

  const waitingSinceMs = ({ view, nowMs, isContinuous }: ViewEventsInput, unit: RegistryUnit) => {
    const { name, machine, targetState = 'inactive', requirements } = unit
    if (targetState === 'inactive' || requirements.global || view.machines.has(machine ?? ''))
      return times.forgetWait(name)
    const downSinceMs = view.records.machineRecord.get(machine ?? '')?.downSinceMs
    return times.ofWait(name, isContinuous ? nowMs : downSinceMs)
  }

  const emitUnit = (input: ViewEventsInput, name: string): void => {
    const unit = input.view.units.get(name)
    countUse(unit, 1)
    countUse(previous?.view.units.get(name), -1)
    if (unit === undefined) {
      times.forgetWait(name)
      emit({ kind: 'unit-gone', name })
      return
    }
    const listed = {
      ...toFleetUnit(input.view, unit, 'list'),
      options: [],
      waitingSinceMs: waitingSinceMs(input, unit),
    }
    emit({ kind: 'unit-by-hash', hash: unit.hash, unit: listed })
  }

  const emitState = ({ view, nowMs, isContinuous }: ViewEventsInput, name: string, machineId: string): void => {
    const state = view.machines.has(machineId) ? view.states.get(name)?.get(machineId) : undefined
    if (state === undefined) {
      times.forgetState(name, machineId)
      emit({ kind: 'state-gone', name, machineId })
      return
    }
    // The units of a machine that returns may have been in this state all the time.
    const seenAtMs = isContinuous && previous?.view.machines.has(machineId) ? nowMs : undefined
    emit({ kind: 'state', state: { ...toFleetUnitState(name, state), sinceMs: times.ofState(name, state, seenAtMs) } })
  }

  /** Returns the names of the units that have changed, or whose states have. */
  function* emitUnits(input: ViewEventsInput): YieldingComputation<ReadonlySet<string>> {
    const [view, before] = [input.view, previous?.view]
    const cameOrWent = changedKeys(before?.machines, view.machines).filter(
      (id) => presenceOf(view, id) !== presenceOf(before, id),
    )
    const retimed = new Set([...input.retimed, ...(input.isContinuous ? [] : times.forgetWaits())])
    const touched = new Set([...retimed, ...unitsOnMachines(view, new Set(cameOrWent))])
    const names = new Set([
      ...changedKeys(before?.units, view.units),
      ...changedKeys(before?.states, view.states),
      ...changedKeys(before?.records.jobRuns, view.records.jobRuns),
      ...touched,
    ])
    for (const name of names) {
      emitUnit(input, name)
      const [states, statesBefore] = [view.states.get(name), before?.states.get(name)]
      const machines = [...changedKeys(statesBefore, states), ...(touched.has(name) ? (states?.keys() ?? []) : [])]
      for (const machineId of new Set(machines)) emitState(input, name, machineId)
      yield* pause()
    }
    for (const name of names) {
      const hash = before?.units.get(name)?.hash
      if (hash !== undefined && !usesByHash.has(hash)) emit({ kind: 'text-gone', hash })
    }
    return names
  }

  const emitMachines = (view: ClusterView): void => {
    const machines = knownMachines(view)
    const ids = new Set(machines.map(({ id }) => id))
    for (const machineId of machineIds) if (!ids.has(machineId)) emit({ kind: 'machine-gone', machineId })
    for (const machine of machines) emit({ kind: 'known-machine', machine })
    machineIds = [...ids]
  }

  function* emitApplication({ view, nowMs, applications }: ViewEventsInput, name: string): YieldingComputation<void> {
    const stored = applications.get(name)
    const status = stored?.application && (yield* describeApplication(stored, stored.application, view, nowMs))
    const [before, after] = [instancesOf(statuses.get(name)), instancesOf(status)]
    setOrDelete(statuses, name, status)
    emit(status ? { kind: 'application', application: withoutInstances(status) } : { kind: 'application-gone', name })
    for (const [key, { group, instance }] of before)
      if (!after.has(key)) emit({ kind: 'instance-gone', application: name, group, ...instance })
    for (const { group, instance } of after.values()) {
      emit({ kind: 'instance', application: name, group, instance })
      yield* pause()
    }
  }

  function* emitApplications(input: ViewEventsInput, units: ReadonlySet<string>, isAging: boolean) {
    const [{ records, cordons }, before] = [input.view, previous?.view]
    const groups = new Set(changedKeys(before?.records.steps, records.steps))
    const isAffected = ({ state, groups: own }: ApplicationStatus): boolean =>
      cordons !== before?.cordons ||
      (isAging && state.startsWith('rolling')) ||
      own.some(({ name }) => groups.has(name))
    const names = new Set([
      ...changedKeys(previous?.applications, input.applications),
      ...[...statuses.values()].filter(isAffected).map(({ name }) => name),
      ...[...units, ...changedKeys(before?.records.owner, records.owner)].flatMap((unit) =>
        [records.owner.get(unit), before?.records.owner.get(unit)].filter((owner) => owner !== undefined),
      ),
    ])
    for (const name of names) {
      yield* emitApplication(input, name)
      yield* pause()
    }
  }

  return function* (input: ViewEventsInput): YieldingComputation<void> {
    const [{ view, nowMs }, before] = [input, previous?.view]
    const hasChanged = (...kinds: readonly (keyof ClusterView['records'])[]): boolean =>
      kinds.some((kind) => view.records[kind] !== before?.records[kind])
    const isAging = Math.abs(nowMs - agedAtMs) >= agingMs
    if (isAging) agedAtMs = nowMs
    emitted = 0
    const units = yield* emitUnits(input)
    const machineParts = ['machines', 'cordons', 'dynamicMetadata'] as const
    // A machine has the number of its units and their needs. Most changes of a state do not affect those.
    const mayCount = (name: string): boolean => {
      const [unit, old] = [view.units.get(name), before?.units.get(name)]
      const mayAllocate = unit?.hash !== old?.hash || unit?.targetState !== old?.targetState
      return (
        unit?.machine !== old?.machine ||
        [unit, old].some((each) => each?.requirements.global || (mayAllocate && each?.needs !== undefined))
      )
    }
    // A draining machine becomes `drained` when the state of its last unit goes.
    const mayEndDrain = (name: string): boolean =>
      view.cordons.size > 0 &&
      changedKeys(before?.states.get(name), view.states.get(name)).some((id) => view.cordons.get(id)?.drain)
    if (
      [...units].some((name) => mayCount(name) || mayEndDrain(name)) ||
      hasChanged('machineRecord', 'rebootRequest', 'rebootSlots') ||
      machineParts.some((part) => view[part] !== before?.[part])
    )
      emitMachines(view)
    yield* pause()
    yield* emitApplications(input, units, isAging)
    // A new text may tie a unit to another application.
    const hasNewText = (name: string): boolean => view.units.get(name)?.hash !== before?.units.get(name)?.hash
    const mayTie = view.records.home.size > 0 && (hasChanged('owner') || [...units].some(hasNewText))
    if (mayTie || hasChanged('backup', 'home', 'dataLocations', 'unitData'))
      emit({ kind: 'homes', homes: toHomes(view) })
    if (isAging || hasChanged('steps', 'stepRequest', 'application'))
      emit({ kind: 'steps', steps: toSteps(view, nowMs) })
    previous = input
  }
}

/** The keys that only one of the maps has, or whose values are different objects. */
function changedKeys<Value>(
  before: ReadonlyMap<string, Value> = new Map(),
  after: ReadonlyMap<string, Value> = new Map(),
): readonly string[] {
  const keys: string[] = []
  if (before === after) return keys
  let added = 0
  for (const [key, value] of after) {
    const old = before.get(key)
    if (old !== value) keys.push(key)
    if (old === undefined) added++
  }
  if (before.size + added > after.size) for (const key of before.keys()) if (!after.has(key)) keys.push(key)
  return keys
}

/** The units that are placed on one of these machines, or have a state there. */
function unitsOnMachines({ units, states }: ClusterView, machines: ReadonlySet<string>): readonly string[] {
  if (machines.size === 0) return []
  return [
    ...[...units.values()].flatMap(({ name, machine = '' }) => (machines.has(machine) ? [name] : [])),
    ...[...states].flatMap(([name, byMachine]) => ([...byMachine.keys()].some((id) => machines.has(id)) ? [name] : [])),
  ]
}

const instancesOf = (status: ApplicationStatus | undefined) =>
  new Map(
    status?.groups.flatMap(({ name: group, instances }) =>
      instances.map((instance) => [`${instance.unit}/${instance.machine}`, { group, instance }] as const),
    ),
  )

/**
 * Derives events by comparing views of the cluster with what it remembers of earlier ones. A key that has expired is no
 * evidence: a missing state causes no event, and a missing machine none until its loss is confirmed. Pure.
 */
import { getOrCreate } from '@cluster/prelude/internal'
import type { Application, GroupSteps } from '@cluster/rollout'
import { describeStepCause, describeWait } from '@cluster/rollout'
import { factKey, groupOf, rebalanceCause } from '@cluster/rollout/internal'
import { renderBrakeReason } from '@cluster/scheduler/internal'
import type { RegistryChange } from '../../observed-cluster.ts'
import { type ClusterView, type RegistryUnit, rebootSlotOf } from '../../registry/cluster-view.ts'
import { clusterSubject, type EventSubject, type StoredEvent } from '../../registry/event-codec.ts'
import { setOrDelete } from '../../registry/snapshot-map.ts'
import { forEachYielding, type YieldingComputation } from '../../yielding.ts'
import { deriveApplicationEvents, findNewSteps } from './application-events.ts'
import { type DerivedEvent, deriveRunEvents, type RunMemory } from './run-events.ts'

/** One view, with the names that may differ from the view before. With `resync`, all may. */
export type Observation = RegistryChange & { readonly view: ClusterView; readonly atMs: number }

type UnitMemory = Pick<RegistryUnit, 'hash' | 'targetState' | 'machine'> & {
  /** The machine that the unit has left, until it has another. */
  readonly left?: { readonly machine: string; readonly why: string | undefined } | undefined
  /** The hash that a member of an application had before a write that no `apply` has caused. */
  readonly overwritten?: string | undefined
  /** The unit has not changed under this leader, so a state that is seen for the first time may be an old one. */
  readonly isInherited: boolean
}

type MachineMemory = {
  readonly status: 'up' | 'down'
  readonly isShuttingDown: boolean
  /** The machine was up before this leader began, and has been since. */
  readonly isInherited: boolean
}

const batchSize = 256
/** Every member that starts keeps the next step waiting for a while. Only a longer wait is an event. */
const blockedMsMin = 15_000

/** @param record called with each event, except while the first view is taken as the baseline */
export function createEventTracker(record: (subject: EventSubject, event: StoredEvent) => void) {
  const units = new Map<string, UnitMemory>()
  /** By machine, then by unit. */
  const runs = new Map<string, Map<string, RunMemory>>()
  const machines = new Map<string, MachineMemory>()
  const cordons = new Map<string, string>()
  const applications = new Map<string, Application>()
  const steps = new Map<string, GroupSteps>()
  /** Machines whose key is gone and whose loss is not confirmed, with the time at which it went. */
  const missing = new Map<string, number>()
  /** Units that have no live machine and no event about that yet, with the time since when. */
  const unplaced = new Map<string, number>()
  /** Groups whose next step waits, and that have no event about that yet, with the time since when. */
  const blockedGroups = new Map<string, number>()
  /** The engine's reasons for taking units off their machines, until they have another. */
  const evictions = new Map<string, string>()
  /** The destinations of the moves that a rebalance has requested, by unit. */
  const rebalanced = new Map<string, string>()
  let isBraking = false
  let isBaseline = true

  const emit = (subject: EventSubject, atMs: number, event: DerivedEvent): void => {
    if (!isBaseline) record(subject, { atMs, ...event })
  }
  const emitUnit = ({ view, atMs }: Pick<Observation, 'view' | 'atMs'>, subject: string, event: DerivedEvent): void =>
    emit({ subjectKind: 'unit', subject, application: view.records.owner.get(subject) }, atMs, event)
  const emitMachine = (subject: string, atMs: number, kind: string, text: string): void =>
    emit({ subjectKind: 'machine', subject }, atMs, { kind, text })

  const observeMachine = ({ view, atMs }: Observation, id: string): void => {
    const [live, stored, before] = [view.machines.get(id), view.records.machineRecord.get(id), machines.get(id)]
    if (isBaseline && stored !== undefined) {
      const isUp = live !== undefined || stored.downSinceMs === undefined
      machines.set(id, { status: isUp ? 'up' : 'down', isShuttingDown: stored.isShutDown === true, isInherited: isUp })
    } else if (live !== undefined && !isBaseline) {
      if (before?.status !== 'up') emitMachine(id, atMs, 'up', before === undefined ? 'joined' : 'is back')
      const isInherited = before?.isInherited === true
      machines.set(id, { status: 'up', isShuttingDown: live.shutdown !== undefined, isInherited })
    } else if (stored === undefined && before?.status === 'down') {
      machines.delete(id)
      runs.delete(id)
    }
    const isMissing = live === undefined && machines.get(id)?.status === 'up'
    setOrDelete(missing, id, isMissing ? (missing.get(id) ?? atMs) : undefined)

    const stated = view.cordons.get(id)
    const cordon = stated && (stated.drain ? 'draining' : 'cordoned')
    if (cordon !== cordons.get(id)) emitMachine(id, atMs, cordon ?? 'uncordoned', cordon ?? 'uncordoned')
    setOrDelete(cordons, id, cordon)
  }

  const confirmLosses = (view: ClusterView, atMs: number, isLost: (machine: string) => boolean): void => {
    const lost = new Set([...missing.keys()].filter(isLost))
    for (const id of lost) {
      const isShuttingDown = machines.get(id)?.isShuttingDown === true || rebootSlotOf(view, id)?.state === 'cleared'
      const [kind, text] = isShuttingDown ? ['shut-down', 'shut down'] : ['lost', 'lost: its heartbeats have stopped']
      emitMachine(id, missing.get(id) ?? atMs, kind, text)
      machines.set(id, { status: 'down', isShuttingDown, isInherited: false })
      missing.delete(id)
    }
    if (lost.size === 0) return
    // The event of the clearance names the units that stay on a machine while it reboots.
    for (const id of lost) if (rebootSlotOf(view, id)?.state === 'cleared') lost.delete(id)
    for (const { name, machine = '' } of view.units.values()) if (lost.has(machine)) unplaced.set(name, atMs)
  }

  /** Why a unit leaves a machine, as far as the view shows it. */
  const whyLeaving = ({ machines: listed, records }: ClusterView, unit: string, id: string): string | undefined => {
    const machine = listed.get(id)
    if (machine === undefined) return machines.get(id)?.isShuttingDown ? `${id} has shut down` : `${id} is lost`
    if (machine.shutdown !== undefined) return `${id} shuts down`
    const step = records.steps.get(groupOf(unit))?.steps.find((each) => each.kind === 'move' && each.unit === unit)
    if (step !== undefined) return step.cause.kind === 'move' ? 'as requested' : describeStepCause(step.cause)
    if (machine.isLeavingForReboot) return `${id} reboots`
    return machine.cordon?.drain ? `${id} is drained` : undefined
  }

  const observePlacement = (seen: Observation, unit: RegistryUnit, before: UnitMemory | undefined) => {
    const { name, machine, targetState = 'inactive' } = unit
    const from = before?.machine
    const isWanted = targetState !== 'inactive' && !unit.requirements.global
    const hasLeft = from !== undefined && from !== machine
    const left = hasLeft ? { machine: from, why: whyLeaving(seen.view, name, from) } : before?.left
    if (hasLeft && targetState === 'inactive')
      emitUnit(seen, name, { kind: 'unloaded', text: 'unloaded', machineId: from })
    if (machine !== undefined && machine !== from) {
      const why = left?.why ?? evictions.get(name)
      const text = left && `moved from ${left.machine} to ${machine}${why === undefined ? '' : `: ${why}`}`
      const isMove = text !== undefined && left?.machine !== machine
      emitUnit(seen, name, {
        machineId: machine,
        ...(isMove ? { kind: 'moved', text } : { kind: 'placed', text: 'placed' }),
      })
    }
    const isWaiting = isWanted && machine === undefined
    if (!isWaiting) evictions.delete(name)
    if (!isWanted || (machine !== undefined && machine !== from)) unplaced.delete(name)
    const hasChanged = hasLeft || before?.hash !== unit.hash || before.targetState !== unit.targetState
    if (isWaiting && hasChanged && !isBaseline) unplaced.set(name, seen.atMs)
    return isWaiting ? left : undefined
  }

  const observeText = (seen: Observation, { name, hash }: RegistryUnit, before: UnitMemory | undefined) => {
    if (before === undefined || before.hash === hash) return before?.overwritten
    const { records } = seen.view
    const owner = records.owner.get(name) ?? ''
    const application = records.application.get(owner)
    const isAtRest =
      application === applications.get(owner) && ['done', 'rolled-back', 'halted'].includes(application?.state ?? '')
    if (isAtRest && hash === before.overwritten) {
      emitUnit(seen, name, { kind: 'restored', text: `text put back: it was changed outside of ${owner}/` })
      return undefined
    }
    emitUnit(seen, name, { kind: 'replaced', text: `has a new text: hash ${hash.slice(0, 7)}` })
    return isAtRest ? (before.overwritten ?? before.hash) : undefined
  }

  const observeUnit = (seen: Observation, name: string): void => {
    const [unit, before] = [seen.view.units.get(name), units.get(name)]
    if (unit === undefined) {
      if (before === undefined || seen.view.unreadableUnits.has(name)) return
      emitUnit(seen, name, { kind: 'destroyed', text: 'destroyed', machineId: before.machine })
      for (const memory of [units, unplaced, evictions]) memory.delete(name)
      return
    }
    const { hash, targetState, machine } = unit
    const isUnchanged = before?.hash === hash && before.targetState === targetState && before.machine === machine
    units.set(name, {
      hash,
      targetState,
      machine,
      overwritten: observeText(seen, unit, before),
      left: observePlacement(seen, unit, before),
      isInherited: isBaseline || (isUnchanged && before.isInherited),
    })
  }

  const observeRun = (seen: Observation, name: string, machineId: string): void => {
    const [unit, state] = [seen.view.units.get(name), seen.view.states.get(name)?.get(machineId)]
    if (state === undefined) {
      const isWantedHere =
        unit !== undefined &&
        unit.targetState !== 'inactive' &&
        (unit.requirements.global || unit.machine === machineId)
      if (!isWantedHere) runs.get(machineId)?.delete(name)
      return
    }
    // The states of a lost machine may outlive its key.
    if (seen.resync && machines.get(machineId)?.status === 'down') return
    const ofMachine = getOrCreate(runs, machineId, () => new Map<string, RunMemory>())
    const before = ofMachine.get(name)
    if (before?.state === state) return
    // In a reboot, systemd may stop a unit before the machine has announced its shutdown.
    const isGoingDown =
      machines.get(machineId)?.isShuttingDown || rebootSlotOf(seen.view, machineId)?.state === 'cleared'
    const { events, memory } = deriveRunEvents(before, state, isGoingDown)
    ofMachine.set(name, memory)
    const mayBeOld = before === undefined && units.get(name)?.isInherited && machines.get(machineId)?.isInherited
    if (unit !== undefined && !mayBeOld) for (const event of events) emitUnit(seen, name, { ...event, machineId })
  }

  const observeApplication = ({ view, atMs }: Observation, subject: string): void => {
    const application = view.records.application.get(subject)
    for (const event of deriveApplicationEvents(applications.get(subject), application))
      emit({ subjectKind: 'application', subject }, atMs, event)
    setOrDelete(applications, subject, application)
  }

  const observeSteps = (seen: Observation, group: string): void => {
    const [before, after] = [steps.get(group), seen.view.records.steps.get(group)]
    for (const { kind, unit, machine, cause } of findNewSteps(before, after)) {
      const machineId = machine ?? seen.view.units.get(unit)?.machine
      emitUnit(seen, unit, {
        kind: 'step',
        text: `${kind}: ${cause.kind === 'move' || cause.kind === 'restart' ? 'as requested' : describeStepCause(cause)}`,
        machineId,
      })
    }
    // A step that waits for another step is the normal course of an update.
    if (after?.waitsFor === undefined || after.steps.length > 0 || isBaseline) blockedGroups.delete(group)
    else if (factKey(after.waitsFor) !== factKey(before?.waitsFor) || before?.steps.length !== 0)
      blockedGroups.set(group, seen.atMs)
    setOrDelete(steps, group, after)
  }

  /** A request of a rebalance that goes without having become a step was dropped by the leader, or withdrawn. */
  const observeRequest = (seen: Observation, name: string): void => {
    const { records, units: listed } = seen.view
    const [request, to, machineId] = [records.stepRequest.get(name), rebalanced.get(name), listed.get(name)?.machine]
    setOrDelete(rebalanced, name, request?.cause === rebalanceCause ? request.to : undefined)
    if (to === undefined || request !== undefined || machineId === undefined || machineId === to) return
    if (
      records.steps.get(groupOf(name))?.steps.some(({ unit, cause }) => unit === name && cause.kind === rebalanceCause)
    )
      return
    const text = `rebalance: no move to ${to}: it no longer fits there, is busy, or the rebalance was cancelled`
    emitUnit(seen, name, { kind: 'dropped', text, machineId })
  }

  const observeBrake = ({ view: { brake }, atMs }: Observation): void => {
    if (isBraking === (brake !== undefined)) return
    isBraking = brake !== undefined
    const text = brake === undefined ? 'the brake no longer holds' : `the brake holds: ${renderBrakeReason(brake)}`
    emit(clusterSubject, atMs, { kind: isBraking ? 'brake' : 'brake-ended', text })
  }

  const changedNames = ({ view, keys, resync, ...changed }: Observation) => {
    const { records } = view
    if (!resync) {
      return {
        ...changed,
        applications: keys.flatMap((key) => (key.kind === 'application' ? key.application : [])),
        groups: keys.flatMap((key) => (key.kind === 'steps' ? key.group : [])),
        requests: keys.flatMap((key) => (key.kind === 'step-request' ? key.unit : [])),
        runs: keys.filter((key) => key.kind === 'unit-state'),
      }
    }
    return {
      machines: allKeys(machines, cordons, view.machines, view.cordons, records.machineRecord),
      units: allKeys(units, view.units),
      applications: allKeys(applications, records.application),
      groups: allKeys(steps, records.steps),
      requests: allKeys(rebalanced, records.stepRequest),
      runs: [
        ...[...view.states].flatMap(([unit, states]) => Array.from(states.keys(), (machine) => ({ unit, machine }))),
        ...[...runs].flatMap(([machine, known]) => Array.from(known.keys(), (unit) => ({ unit, machine }))),
      ],
    }
  }

  return {
    /**
     * Records the events of one change, causes before their effects. The first observation must have `resync`.
     * @param isLost whether the loss of a machine that has no key is confirmed
     */
    *observe(seen: Observation, isLost: (machine: string) => boolean): YieldingComputation<void> {
      const names = changedNames(seen)
      for (const id of names.machines) observeMachine(seen, id)
      if (!isBaseline) confirmLosses(seen.view, seen.atMs, isLost)
      observeBrake(seen)
      for (const group of names.groups) observeSteps(seen, group)
      for (const name of names.requests) observeRequest(seen, name)
      yield* forEachYielding(names.units, batchSize, (name) => observeUnit(seen, name))
      yield* forEachYielding(names.runs, batchSize, ({ unit, machine }) => observeRun(seen, unit, machine))
      for (const name of names.applications) observeApplication(seen, name)
      isBaseline = false
    },
    /** Records the losses and the waits that the passing of time has confirmed. */
    tick(view: ClusterView, nowMs: number, isLost: (machine: string) => boolean): void {
      confirmLosses(view, nowMs, isLost)
      for (const [group, atMs] of blockedGroups) {
        if (nowMs - atMs < blockedMsMin) continue
        emitUnit({ view, atMs }, group, {
          kind: 'waits',
          text: `its next step waits: ${describeWait(steps.get(group)?.waitsFor ?? { kind: 'unknown' })}`,
        })
        blockedGroups.delete(group)
      }
    },
    /** Whether the passing of time alone may still cause an event. */
    isPending: (): boolean => missing.size + unplaced.size + blockedGroups.size > 0,
    /** The machines whose key is gone, and whose loss is not confirmed. */
    missingMachines: (): readonly string[] => [...missing.keys()],
    /** Notes why the engine has taken a unit off its machine, for the event of its move. */
    evicted(unit: string, reason: string): void {
      if (units.has(unit)) evictions.set(unit, reason)
    },
    /** The units that have no live machine and no event about that, each with the time since when. */
    unplacedUnits: (): ReadonlyMap<string, number> => unplaced,
    /** Records that an unplaced unit waits, and why; nothing for `undefined`. Either way it is not listed again. */
    explainWait(view: ClusterView, unit: string, why: string | undefined): void {
      const { left, machine: lost } = units.get(unit) ?? {}
      const cause = left && (left.why ?? evictions.get(unit))
      const start =
        lost === undefined ? left && `it has left ${left.machine}${cause ? ` (${cause})` : ''}` : `${lost} is down`
      const text = `waits: ${start === undefined ? '' : `${start}, and `}${why}`
      if (why !== undefined) emitUnit({ view, atMs: unplaced.get(unit) ?? 0 }, unit, { kind: 'waits', text })
      unplaced.delete(unit)
    },
  }
}

const allKeys = (...maps: readonly ReadonlyMap<string, unknown>[]): ReadonlySet<string> =>
  new Set(maps.flatMap((map) => [...map.keys()]))

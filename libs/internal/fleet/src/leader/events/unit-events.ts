/** Derives the events of a unit's text and placement. Pure. */
import type { EventFact, MoveCause } from '@cluster/fleet-api'
import { type Application, groupOf } from '@cluster/rollout'
import type { TaskReason } from '@cluster/scheduler'
import type { ClusterView, RegistryUnit } from '../../registry/cluster-view.ts'
import type { MachineMemory } from './machine-events.ts'
import type { Moment } from './observation.ts'

type UnitMemory = Pick<RegistryUnit, 'hash' | 'targetState' | 'machine'> & {
  /** The machine that the unit has left, until it has another. */
  readonly left?: { readonly from: string; readonly cause: MoveCause | undefined } | undefined
  /** The hash that an instance of an application had before a write that no `apply` has caused. */
  readonly overwritten?: string | undefined
  /** The unit has not changed under this leader, so a state that is seen for the first time may be an old one. */
  readonly isInherited: boolean
}

export type Objections = Extract<EventFact, { kind: 'unplaced' }>['objections']

/** @param applications as they were before the observed change */
export function createUnitTracker(
  machines: ReadonlyMap<string, MachineMemory>,
  applications: ReadonlyMap<string, Application>,
) {
  const known = new Map<string, UnitMemory>()
  /** Units that have no live machine and no event about that yet, with the time since when. */
  const unplaced = new Map<string, number>()
  /** The engine's reasons for taking units off their machines, until they have another. */
  const evictions = new Map<string, MoveCause>()

  /** Why a unit leaves a machine, as far as the view shows it. */
  const whyLeaving = ({ machines: listed, records }: ClusterView, unit: string, id: string): MoveCause | undefined => {
    const machine = listed.get(id)
    if (machine === undefined) return { kind: machines.get(id)?.isShuttingDown ? 'shut-down' : 'lost' }
    if (machine.shutdown !== undefined) return { kind: 'shutting-down' }
    const step = records.steps.get(groupOf(unit))?.steps.find((each) => each.kind === 'move' && each.unit === unit)
    if (step !== undefined) return { kind: 'step', cause: step.cause }
    if (machine.isLeavingForReboot) return { kind: 'rebooting' }
    return machine.cordon?.drain || machine.fault?.isLasting ? { kind: 'drained' } : undefined
  }

  const observePlacement = ({ view, atMs, isBaseline, emit }: Moment, unit: RegistryUnit, before?: UnitMemory) => {
    const { name, machine, targetState = 'inactive' } = unit
    const from = before?.machine
    const isWanted = targetState !== 'inactive' && !unit.requirements.global
    const hasLeft = from !== undefined && from !== machine
    const hasArrived = machine !== undefined && machine !== from
    const left = hasLeft ? { from, cause: whyLeaving(view, name, from) } : before?.left
    if (hasLeft && targetState === 'inactive') emit('unit', name, { fact: { kind: 'unloaded' }, machineId: from })
    if (hasArrived) {
      const isMove = left !== undefined && left.from !== machine
      const cause = left?.cause ?? evictions.get(name)
      const fact: EventFact = isMove ? { kind: 'moved', from: left.from, to: machine, cause } : { kind: 'placed' }
      emit('unit', name, { fact, machineId: machine })
    }
    const isWaiting = isWanted && machine === undefined
    // The engine writes `came-from` first, so a unit that is about to leave is observed once more on its machine.
    if (!isWanted || hasArrived) evictions.delete(name)
    if (!isWanted || hasArrived) unplaced.delete(name)
    const hasChanged = hasLeft || before?.hash !== unit.hash || before.targetState !== unit.targetState
    if (isWaiting && hasChanged && !isBaseline) unplaced.set(name, atMs)
    return isWaiting ? left : undefined
  }

  const observeText = ({ view: { records }, emit }: Moment, { name, hash }: RegistryUnit, before?: UnitMemory) => {
    if (before === undefined || before.hash === hash) return before?.overwritten
    const owner = records.owner.get(name) ?? ''
    const application = records.application.get(owner)
    const isAtRest =
      application === applications.get(owner) && ['done', 'rolled-back', 'halted'].includes(application?.state ?? '')
    if (isAtRest && hash === before.overwritten) {
      emit('unit', name, { fact: { kind: 'restored', application: owner } })
      return undefined
    }
    emit('unit', name, { fact: { kind: 'replaced', hash: hash.slice(0, 7) } })
    return isAtRest ? (before.overwritten ?? before.hash) : undefined
  }

  return {
    known,
    unplaced,
    observe(now: Moment, name: string): void {
      const unit = now.view.units.get(name)
      const before = known.get(name)
      if (unit === undefined) {
        if (before === undefined || now.view.unreadableUnits.has(name)) return
        now.emit('unit', name, { fact: { kind: 'destroyed' }, machineId: before.machine })
        for (const memory of [known, unplaced, evictions]) memory.delete(name)
        return
      }
      const { hash, targetState, machine } = unit
      const isUnchanged = before?.hash === hash && before.targetState === targetState && before.machine === machine
      known.set(name, {
        hash,
        targetState,
        machine,
        overwritten: observeText(now, unit, before),
        left: observePlacement(now, unit, before),
        isInherited: now.isBaseline || (isUnchanged && before.isInherited),
      })
    },
    /** Notes why the engine has taken a unit off its machine, for the event of its move. */
    evicted(unit: string, reason: TaskReason): void {
      if (!known.has(unit)) return
      if (reason.kind === 'unable') evictions.set(unit, { kind: 'unable', verdict: reason.verdict })
      if (reason.kind === 'follows') evictions.set(unit, reason)
      if (reason.kind === 'requested' || reason.kind === 'drained') evictions.set(unit, { kind: reason.kind })
    },
    /** The fact that a unit has no live machine. */
    unplacedFact(unit: string, objections: Objections): EventFact {
      const { left, machine: downMachine } = known.get(unit) ?? {}
      const cause = left && (left.cause ?? evictions.get(unit))
      return { kind: 'unplaced', from: left?.from, cause, downMachine, objections }
    },
  }
}

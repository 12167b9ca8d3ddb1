/**
 * Derives events by comparing views of the cluster with what it remembers of earlier ones. A key that has expired is no
 * evidence: a missing state causes no event, and a missing machine none until its loss is confirmed. Pure.
 */

import type { EventFact } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import type { Application } from '@cluster/rollout'
import { type ClusterView, rebootSlotOf } from '../../registry/cluster-view.ts'
import { clusterSubject, type EventSubject, type StoredEvent } from '../../registry/event-codec.ts'
import { setOrDelete } from '../../registry/snapshot-map.ts'
import { forEachYielding, type YieldingComputation } from '../../yielding.ts'
import { deriveApplicationEvents } from './application-events.ts'
import { createMachineTracker } from './machine-events.ts'
import { allKeys, type Moment, type Observation } from './observation.ts'
import { deriveRunEvents, type RunMemory } from './run-events.ts'
import { createStepTracker } from './step-events.ts'
import { createUnitTracker, type Objections } from './unit-events.ts'

const batchSize = 256

/** @param record called with each event, except while the first view is taken as the baseline */
export function createEventTracker(record: (subject: EventSubject, event: StoredEvent) => void) {
  const applications = new Map<string, Application>()
  const machines = createMachineTracker()
  const units = createUnitTracker(machines.known, applications)
  const steps = createStepTracker()
  /** By machine, then by unit. */
  const runs = new Map<string, Map<string, RunMemory>>()
  let isBraking = false
  let isBaseline = true

  const momentOf = (view: ClusterView, atMs: number): Moment => ({
    view,
    atMs,
    isBaseline,
    emit(subjectKind, subject, event) {
      const application = subjectKind === 'unit' ? view.records.owner.get(subject) : undefined
      if (!isBaseline) record({ subjectKind, subject, application }, { atMs, ...event })
    },
  })

  const confirmLosses = (now: Moment, isLost: (machine: string) => boolean): void => {
    const lost = machines.confirmLosses(now, isLost)
    if (lost.size === 0) return
    for (const { name, machine = '' } of now.view.units.values())
      if (lost.has(machine)) units.unplaced.set(name, now.atMs)
  }

  const observeRun = ({ view, emit }: Moment, name: string, machineId: string, resync: boolean): void => {
    const unit = view.units.get(name)
    const state = view.states.get(name)?.get(machineId)
    const machine = machines.known.get(machineId)
    if (state === undefined) {
      const isWantedHere =
        unit !== undefined &&
        unit.targetState !== 'inactive' &&
        (unit.requirements.global || unit.machine === machineId)
      if (!isWantedHere) runs.get(machineId)?.delete(name)
      return
    }
    // The states of a lost machine may outlive its key.
    if (resync && machine?.status === 'down') return
    const ofMachine = getOrCreate(runs, machineId, () => new Map<string, RunMemory>())
    const before = ofMachine.get(name)
    if (before?.state === state) return
    // In a reboot, systemd may stop a unit before the machine has announced its shutdown.
    const isGoingDown = machine?.isShuttingDown || rebootSlotOf(view, machineId)?.state === 'cleared'
    const { events, memory } = deriveRunEvents(before, state, isGoingDown)
    ofMachine.set(name, memory)
    const mayBeOld = before === undefined && units.known.get(name)?.isInherited && machine?.isInherited
    if (unit !== undefined && !mayBeOld) for (const event of events) emit('unit', name, { ...event, machineId })
  }

  const allRuns = (view: ClusterView) => [
    ...[...view.states].flatMap(([unit, states]) => Array.from(states.keys(), (machine) => ({ unit, machine }))),
    ...[...runs].flatMap(([machine, known]) => Array.from(known.keys(), (unit) => ({ unit, machine }))),
  ]

  const observeApplication = ({ view, emit }: Moment, name: string): void => {
    const application = view.records.application.get(name)
    for (const event of deriveApplicationEvents(applications.get(name), application)) emit('application', name, event)
    setOrDelete(applications, name, application)
  }

  const observeBrake = ({ view: { brake }, emit }: Moment): void => {
    if (isBraking === (brake !== undefined)) return
    isBraking = brake !== undefined
    const fact: EventFact = brake
      ? { ...brake, kind: 'brake', lostCount: brake.lostMachines.length }
      : { kind: 'brake-ended' }
    emit('cluster', clusterSubject.subject, { fact })
  }

  return {
    /**
     * Records the events of one change, causes before their effects. The first observation must have `resync`.
     * @param isLost whether the loss of a machine that has no key is confirmed
     */
    *observe(seen: Observation, isLost: (machine: string) => boolean): YieldingComputation<void> {
      const { view, keys, resync } = seen
      const now = momentOf(view, seen.atMs)
      for (const id of resync ? machines.allIds(view) : seen.machines) {
        const wasKnown = machines.known.has(id)
        machines.observe(now, id)
        if (wasKnown && !machines.known.has(id)) runs.delete(id)
      }
      if (!isBaseline) confirmLosses(now, isLost)
      observeBrake(now)
      steps.observe(now, seen)
      const names = resync ? allKeys(units.known, view.units) : seen.units
      yield* forEachYielding(names, batchSize, (name) => units.observe(now, name))
      const states = resync ? allRuns(view) : keys.filter((key) => key.kind === 'unit-state')
      yield* forEachYielding(states, batchSize, ({ unit, machine }) => observeRun(now, unit, machine, resync))
      const changed = keys.flatMap((key) => (key.kind === 'application' ? key.application : []))
      for (const name of resync ? allKeys(applications, view.records.application) : changed)
        observeApplication(now, name)
      isBaseline = false
    },
    /** Records the losses and the waits that the passing of time has confirmed. */
    tick(view: ClusterView, nowMs: number, isLost: (machine: string) => boolean): void {
      confirmLosses(momentOf(view, nowMs), isLost)
      steps.tick(momentOf(view, nowMs))
    },
    /** Whether the passing of time alone may still cause an event. */
    isPending: (): boolean => machines.missing.size + units.unplaced.size + steps.blocked.size > 0,
    /** The machines whose key is gone, and whose loss is not confirmed. */
    missingMachines: (): readonly string[] => [...machines.missing.keys()],
    evicted: units.evicted,
    /** The units that have no live machine and no event about that, each with the time since when. */
    unplacedUnits: (): ReadonlyMap<string, number> => units.unplaced,
    /** Records that an unplaced unit waits, and why, unless a machine `fits`. Either way it is not listed again. */
    explainWait(view: ClusterView, unit: string, why: Objections | 'fits'): void {
      const { emit } = momentOf(view, units.unplaced.get(unit) ?? 0)
      if (why !== 'fits') emit('unit', unit, { fact: units.unplacedFact(unit, why) })
      units.unplaced.delete(unit)
    },
  }
}

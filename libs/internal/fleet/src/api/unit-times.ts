/**
 * Since when a unit runs, fails or waits. No key holds these times. A change that happens during a watch is timed when
 * it is seen, and for an earlier one the event log is read.
 */

import type { EventFact } from '@cluster/fleet-api'
import { lastTimeOf } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import type { UnitState } from '../registry/codec.ts'
import type { StoredEvent } from '../registry/event-codec.ts'
import { setOrDelete } from '../registry/snapshot-map.ts'

export type UnitTimes = ReturnType<typeof createUnitTimes>

type Timed = {
  readonly phase: string
  readonly sinceMs: number | undefined
  readonly find: (events: readonly StoredEvent[]) => number | undefined
}

/** The leader writes an event a few seconds after the change, so the first read of the log may come too early. */
const lookUpsMax = 2

/** In all methods, `seenAtMs` is `undefined` if the change may have happened earlier. */
export function createUnitTimes() {
  /** By unit, then by machine; `''` stands for the wait for a machine. */
  const times = new Map<string, Map<string, Timed>>()
  /** For the units with an unknown time, how often their log may still be read. */
  const lookUpsLeft = new Map<string, number>()

  const forget = (unit: string, machine: string): undefined => {
    times.get(unit)?.delete(machine)
    if (times.get(unit)?.size === 0) times.delete(unit)
  }
  const remember = (unit: string, machine: string, timed: Timed): number | undefined => {
    const known = times.get(unit)?.get(machine)
    if (known?.phase === timed.phase) return known.sinceMs
    getOrCreate(times, unit, () => new Map()).set(machine, timed)
    if (timed.sinceMs === undefined) lookUpsLeft.set(unit, lookUpsMax)
    return timed.sinceMs
  }

  return {
    forgetState: forget,
    ofState(unit: string, state: UnitState, seenAtMs: number | undefined): number | undefined {
      const { machine, activeState, report: { startedAtMs, restartLoop, invocation } = {} } = state
      if (startedAtMs !== undefined && restartLoop === undefined) return forget(unit, machine) ?? startedAtMs
      const phase = restartLoop === undefined ? `${activeState} ${invocation}` : 'restart-loop'
      return remember(unit, machine, { phase, sinceMs: seenAtMs, find: (events) => findStateTime(events, state) })
    },
    forgetWait: (unit: string): undefined => forget(unit, ''),
    ofWait: (unit: string, seenAtMs: number | undefined): number | undefined =>
      remember(unit, '', { phase: 'waiting', sinceMs: seenAtMs, find: findWaitTime }),
    /** Forgets all waits, because a unit may have had a machine in a time that was not observed. Returns their units. */
    forgetWaits(): readonly string[] {
      const units = [...times].flatMap(([unit, byMachine]) => (byMachine.has('') ? [unit] : []))
      for (const unit of units) forget(unit, '')
      return units
    },
    /** The units whose event log should be read. */
    unknown: (): readonly string[] => [...lookUpsLeft.keys()],
    /** Takes the event log of a unit. */
    learn(unit: string, events: readonly StoredEvent[]): void {
      const byMachine = times.get(unit) ?? new Map<string, Timed>()
      for (const [machine, timed] of byMachine)
        byMachine.set(machine, { ...timed, sinceMs: timed.sinceMs ?? timed.find(events) })
      const isOpen = [...byMachine.values()].some(({ sinceMs }) => sinceMs === undefined)
      const left = (lookUpsLeft.get(unit) ?? 0) - 1
      setOrDelete(lookUpsLeft, unit, isOpen && left > 0 ? left : undefined)
    },
  }
}

const latestOf = (events: readonly StoredEvent[], kinds: readonly EventFact['kind'][]): StoredEvent | undefined =>
  events.findLast(({ fact }) => kinds.includes(fact.kind))

function findWaitTime(events: readonly StoredEvent[]): number | undefined {
  const last = latestOf(events, ['unplaced', 'placed', 'moved'])
  return last?.fact.kind === 'unplaced' ? lastTimeOf(last) : undefined
}

/** The time of the unit's last event on this machine, if that agrees with its state. */
function findStateTime(events: readonly StoredEvent[], { machine, activeState, report }: UnitState) {
  const here = events.filter(({ machineId, isOnManyMachines }) => machineId === machine || isOnManyMachines)
  // The log counts the repeats of a failure in one entry, which keeps the time of the first.
  if (report?.restartLoop !== undefined) return latestOf(here, ['ended', 'failed'])?.atMs
  const last = latestOf(here, ['ready', 'ended', 'failed', 'stopped', 'skipped', 'waits'])
  return last !== undefined && (last.fact.kind === 'ready') === (activeState === 'active')
    ? lastTimeOf(last)
    : undefined
}

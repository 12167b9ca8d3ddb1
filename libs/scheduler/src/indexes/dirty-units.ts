/**
 * Tracks which units a change may affect. The cluster model reports every event on a machine here, so that an
 * incremental plan visits only those units.
 */

import { compareByQueueOrder, conflictBetween, type MachineEntry, replacesRelation, type UnitEntry } from './entries.ts'
import { createPendingQueue } from './pending-queue.ts'
import { createWorkQueue } from './work-queue.ts'

export type DirtyUnitTracker = ReturnType<typeof createDirtyUnitTracker>

/** The planner's view of the units that need another check. It lacks the methods that mark units as dirty. */
export type DirtyUnits = Pick<DirtyUnitTracker, 'review' | 'replaced' | 'waiting' | 'stuck' | 'version' | 'untracked'>

/** @param hasOwnFilters the caller's filters may let any unit pass after any change on a machine */
export function createDirtyUnitTracker(hasOwnFilters: boolean) {
  const review = createWorkQueue()
  const replaced = createWorkQueue(compareByQueueOrder)
  const waiting = createPendingQueue(hasOwnFilters)
  const stuck = new Map<UnitEntry, string>()
  let silence = 0
  let version = 0

  const wakeFollowers = (followers: ReadonlySet<UnitEntry> | undefined, machine: MachineEntry): void => {
    if (followers === undefined) return
    for (const follower of followers) if (follower.machine === undefined) waiting.wake(follower.shape, machine)
  }

  return {
    /** Scheduled units whose placement must be checked again. */
    review,
    /** Units that may have a `Replaces=` relation with another unit on their machine. */
    replaced,
    waiting,
    /** Units displaced by `Replaces=` that fit nowhere else. The value is a version: they are retried if it changes. */
    stuck,
    /** Increases when a unit leaves a machine, a global unit or `MachineOf=` peer arrives, or machines change. */
    version: (): number => version,
    /** Runs a trial that undoes its own moves, without marking any unit dirty. */
    untracked<T>(attempt: () => T): T {
      silence++
      const result = attempt()
      silence--
      return result
    },
    /** Reports that the plan under construction has moved a scheduled unit to another machine, or off its machine. */
    moved(entry: UnitEntry, from: string | undefined): void {
      if (silence > 0) return
      if (entry.machine === undefined && from !== undefined) waiting.add(entry)
      if (entry.machine !== undefined && from === undefined) waiting.remove(entry)
    },
    entered(machine: MachineEntry, entry: UnitEntry): void {
      if (silence > 0) return
      machine.version++
      if (entry.followers !== undefined || entry.isGlobal || hasOwnFilters) version++
      if (hasOwnFilters) waiting.wakeWatchers(machine)
      wakeFollowers(entry.followers, machine)
      const mayConflict = machine.units.hasConflict(entry)
      const mayReplace = machine.units.mayReplace(entry)
      if (!mayConflict && !mayReplace) return
      review.add(entry)
      if (mayReplace) replaced.add(entry)
      for (const other of machine.units.members) {
        const replaces = mayReplace && replacesRelation(entry, other) !== undefined
        if (replaces) replaced.add(other)
        if (replaces || conflictBetween(entry, other) !== undefined) review.add(other)
      }
    },
    left(machine: MachineEntry, entry: UnitEntry): void {
      if (silence > 0) return
      version++
      machine.version++
      for (const follower of entry.followers ?? noEntries) {
        if (follower.machine === machine.machine.id) review.add(follower)
      }
      waiting.wakeByDeparture(entry.shape, machine)
      if (hasOwnFilters || entry.shape.needs.length > 0) waiting.wakeWatchers(machine)
    },
    /** Makes this machine a candidate for pending units that name a unit on it in `MachineOf=`. */
    wakeFollowers,
    /** A domain may have fewer instances of this group than before. */
    released(group: string): void {
      if (silence > 0) return
      version++
      waiting.wakeByGroup(group)
    },
    /** A machine has joined or left. */
    machinesChanged: (): void => {
      version++
    },
    forget(entry: UnitEntry): void {
      review.delete(entry)
      replaced.delete(entry)
      stuck.delete(entry)
    },
  }
}

const noEntries: readonly UnitEntry[] = []

/**
 * Tracks which units a change may affect. The cluster model reports every event on a machine here, so that an
 * incremental plan visits only those units.
 */

import { conflictBetween, type MachineEntry, replaceBetween, type UnitEntry } from './entries.ts'
import { createPendingQueue, type PendingQueue } from './pending-queue.ts'
import { createWorkQueue, type WorkQueue } from './work-queue.ts'

export type DirtyUnits = {
  /** Scheduled units whose placement must be checked again. */
  readonly review: WorkQueue
  /** Units that may have a `Replaces=` relation with another unit on their machine. */
  readonly replaced: WorkQueue
  readonly waiting: PendingQueue
  /** Replaced units that fitted on no other machine, with the versions of cluster and machine at that attempt. */
  readonly stuck: Map<UnitEntry, string>
  /** Increases when a unit leaves a machine, a possible peer arrives, or a machine joins or leaves. */
  readonly version: () => number
  /** Runs a trial that undoes its own moves, without marking any unit dirty. */
  readonly untracked: <T>(attempt: () => T) => T
}

/** The methods through which the cluster model reports events. */
export type DirtyUnitsWriter = DirtyUnits & {
  /** A scheduled unit was given another machine in the draft, or none. */
  readonly moved: (entry: UnitEntry, from: string | undefined) => void
  readonly entered: (machine: MachineEntry, entry: UnitEntry) => void
  readonly left: (machine: MachineEntry, entry: UnitEntry) => void
  /** Makes this machine a candidate for pending units that name a unit on it in `MachineOf=`. */
  readonly wakeFollowers: (followers: ReadonlySet<UnitEntry> | undefined, machine: MachineEntry) => void
  /** A machine has joined or left. */
  readonly machinesChanged: () => void
  readonly forget: (entry: UnitEntry) => void
}

export function createDirtyUnits(): DirtyUnitsWriter {
  const review = createWorkQueue()
  const replaced = createWorkQueue()
  const waiting = createPendingQueue()
  const stuck = new Map<UnitEntry, string>()
  let silence = 0
  let version = 0

  const wakeFollowers: DirtyUnitsWriter['wakeFollowers'] = (followers, machine) => {
    if (followers === undefined) return
    for (const follower of followers) if (follower.machine === undefined) waiting.wake(follower.shape, machine)
  }

  return {
    review,
    replaced,
    waiting,
    stuck,
    version: () => version,
    untracked(attempt) {
      silence++
      const result = attempt()
      silence--
      return result
    },
    moved(entry, from) {
      if (silence > 0) return
      if (entry.machine === undefined && from !== undefined) waiting.add(entry)
      if (entry.machine !== undefined && from === undefined) waiting.remove(entry)
    },
    entered(machine, entry) {
      if (silence > 0) return
      machine.version++
      if (entry.followers !== undefined || entry.isGlobal) version++
      wakeFollowers(entry.followers, machine)
      const mayConflict = machine.units.hasConflict(entry)
      const mayReplace = machine.units.mayReplace(entry)
      if (!mayConflict && !mayReplace) return
      review.add(entry)
      if (mayReplace) replaced.add(entry)
      for (const other of machine.units.members) {
        const replaces = mayReplace && replaceBetween(entry, other) !== undefined
        if (replaces) replaced.add(other)
        if (replaces || conflictBetween(entry, other) !== undefined) review.add(other)
      }
    },
    left(machine, entry) {
      if (silence > 0) return
      version++
      machine.version++
      for (const follower of entry.followers ?? noEntries) {
        if (follower.machine === machine.machine.id) review.add(follower)
      }
      waiting.wakeByDeparture(entry.shape, machine)
    },
    wakeFollowers,
    machinesChanged: () => {
      version++
    },
    forget(entry) {
      review.delete(entry)
      replaced.delete(entry)
      stuck.delete(entry)
    },
  }
}

const noEntries: readonly UnitEntry[] = []

/**
 * Who needs another look. Whatever happens on a machine is told here, so that the plan after one change visits the few
 * units that it may concern.
 */

import { conflictBetween, type MachineEntry, replaceBetween, type UnitEntry } from './entries.ts'
import { createPendingQueue, type PendingQueue } from './pending-queue.ts'
import { createWorkQueue, type WorkQueue } from './work-queue.ts'

export type DirtyUnits = {
  /** Units whose place needs another look. */
  readonly review: WorkQueue
  /** Units in a Replaces relation with one on their machine, and maybe some that are not. */
  readonly replaced: WorkQueue
  readonly waiting: PendingQueue
  /** Replaced units for which there was no other machine, and at which versions of cluster and machine. */
  readonly stuck: Map<UnitEntry, string>
  /** Changes whenever room is made anywhere, or something arrives that others may need beside them. */
  readonly version: () => number
  /** Tries something that it undoes: nobody takes notice. */
  readonly untracked: <T>(attempt: () => T) => T
}

/** What the cluster model tells. */
export type DirtyUnitsWriter = DirtyUnits & {
  /** A unit that counts has another machine in the plan, or none. */
  readonly moved: (entry: UnitEntry, from: string | undefined) => void
  readonly entered: (machine: MachineEntry, entry: UnitEntry) => void
  readonly left: (machine: MachineEntry, entry: UnitEntry) => void
  /** Units that wait for a peer may follow it to this machine. */
  readonly wakeFollowers: (followers: ReadonlySet<UnitEntry> | undefined, machine: MachineEntry) => void
  /** A machine came or went. */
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

/** Tracks which global units run on each machine: those whose metadata matches and that conflict with no unit there. */

import { hasRequiredLabels } from '../rules/api-metadata.ts'
import type { DirtyUnitTracker } from './dirty-units.ts'
import { compareByName, type MachineEntry, type UnitEntry } from './entries.ts'
import type { MachineTable } from './machine-table.ts'

/** @param entries all units in name order; only the global ones are used */
export function createGlobalUnitIndex(entries: readonly UnitEntry[], machines: MachineTable, dirty: DirtyUnitTracker) {
  const globals = entries.filter(({ role }) => role === 'global')
  let conflicts: ReadonlySet<number> = new Set()
  let matches: ReadonlySet<number> = new Set()
  const reshaped = (): void => {
    conflicts = new Set(globals.flatMap(({ shape }) => shape.conflicts))
    matches = new Set(globals.flatMap(({ shape }) => shape.matchedBy))
  }

  /** In a conflict, a scheduled unit wins over a global one. Between two global units the smaller name wins. */
  const fill = (machine: MachineEntry): void => {
    if (globals.length === 0 && machine.globals.size === 0) return
    const before = machine.globals
    for (const entry of before) machine.units.remove(entry)
    const after = new Set<UnitEntry>()
    for (const entry of globals) {
      if (!machines.meets(machine, entry.shape.metadata) || machine.units.hasConflict(entry)) continue
      if (!hasRequiredLabels(entry.unit.settings, machine.machine)) continue
      after.add(entry)
      machine.units.add(entry)
    }
    machine.globals = after
    machines.changeLoad(machine, after.size - before.size)
    for (const entry of before) if (!machine.units.has(entry)) dirty.left(machine, entry)
    for (const entry of after) if (!before.has(entry)) dirty.entered(machine, entry)
  }
  const refill = (): void => {
    reshaped()
    for (const machine of machines.inOrder) fill(machine)
  }
  reshaped()

  return {
    /** Recomputes the global units of a machine. */
    fill,
    /** Whether a unit conflicts with any global unit. Only then can moving it change where global units run. */
    isNear: ({ shape }: UnitEntry): boolean =>
      shape.matchedBy.some((glob) => conflicts.has(glob)) || shape.conflicts.some((glob) => matches.has(glob)),
    add(entry: UnitEntry): void {
      globals.push(entry)
      globals.sort(compareByName)
      refill()
    },
    remove(entry: UnitEntry): void {
      globals.splice(globals.indexOf(entry), 1)
      refill()
    },
    /** Rebuilds the sets of conflict globs after the interned requirements of units have changed. */
    reshaped,
  }
}

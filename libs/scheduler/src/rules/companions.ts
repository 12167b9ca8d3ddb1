/** The units of a machine that are tied by `MachineOf=`, and so go down together. */
import type { ClusterModel } from '../indexes/cluster-model.ts'
import { machineOfDependents, type UnitEntry } from '../indexes/entries.ts'
import { needsPlannedMove } from './constraints.ts'

/** The unit, then its companions on the same machine. */
export function withCompanions({ units }: ClusterModel, entry: UnitEntry): readonly UnitEntry[] {
  const group = new Set([entry])
  for (const member of group) {
    const peers = member.shape.machineOf.flatMap((name) => units.byName(name) ?? [])
    for (const other of [...peers, ...machineOfDependents(member)]) {
      if (other.role === 'scheduled' && other.machine === entry.machine) group.add(other)
    }
  }
  return [...group]
}

/** Whether the move of a unit waits for a step, for its own sake or for that of a companion. */
export const movesByStep = (model: ClusterModel, entry: UnitEntry): boolean =>
  withCompanions(model, entry).some(({ unit }) => needsPlannedMove(unit))

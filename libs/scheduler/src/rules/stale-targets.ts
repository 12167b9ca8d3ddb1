/**
 * Removes stale target keys: those of units that have become global or no longer exist (docs/rules/fleet.md trap 58).
 */
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { ClusterTask } from '../model.ts'
import { compareText } from '../order.ts'
import { globalTargetReason, orphanTargetReason } from './reason.ts'

/** The unschedule tasks for all stale targets, in name order. */
export function clearStaleTargets({ stored }: ClusterModel): readonly ClusterTask[] {
  const ofGlobals = [...stored.targetedGlobals].flatMap(({ unit, storedMachine: machine }): readonly ClusterTask[] =>
    machine === undefined ? [] : [{ kind: 'unschedule', unit: unit.name, machine, reason: globalTargetReason }],
  )
  const ofNobody = [...stored.orphans].map(
    ([unit, machine]): ClusterTask => ({ kind: 'unschedule', unit, machine, reason: orphanTargetReason }),
  )
  return [...ofGlobals, ...ofNobody].sort((one, other) => compareText(one.unit, other.unit))
}

/** What a rebalance may move: each unit together with the companions that `MachineOf=` ties to it. */
import type { ClusterModel } from '../indexes/cluster-model.ts'
import { compareByName, type MachineEntry, type UnitEntry } from '../indexes/entries.ts'
import type { Unit } from '../model.ts'
import { unitDataPolicy } from '../placement-settings.ts'
import { withCompanions } from '../rules/companions.ts'
import { isAnchored } from '../rules/constraints.ts'
import { amountOf, freeAmount } from '../rules/resources.ts'

/** Units that move as a whole. Machines are named by their index in `model.machines.inOrder`. */
export type MoveGroup = {
  readonly index: number
  /** The units that follow no other come first. */
  readonly entries: readonly UnitEntry[]
  readonly origin: number
}

/** A group leaves its origin for the machine `to`. */
export type GroupMove = { readonly group: MoveGroup; readonly to: number }

/** A computation that yields every few milliseconds. */
export type Yielding<Result> = Generator<undefined, Result, undefined>

/** A loop over all units yields after so many. */
export const unitsPerYield = 500

/** The groups of which every unit may move, in name order. */
export function* findMoveGroups(
  model: ClusterModel,
  isMovable: (unit: Unit) => boolean,
): Yielding<readonly MoveGroup[]> {
  const indexOf = new Map(model.machines.inOrder.map((machine, index) => [machine, index]))
  const seen = new Set<UnitEntry>()
  const groups: MoveGroup[] = []
  const placed = model.machines.inOrder.flatMap(({ units }) => units.scheduled).sort(compareByName)
  for (const [index, entry] of placed.entries()) {
    if (index % unitsPerYield === 0) yield
    if (seen.has(entry)) continue
    const entries = withCompanions(model, entry).toSorted(
      (one, other) => Math.sign(one.shape.machineOf.length) - Math.sign(other.shape.machineOf.length),
    )
    for (const member of entries) seen.add(member)
    const origin = entry.liveMachine && indexOf.get(entry.liveMachine)
    if (origin !== undefined && entries.every((member) => mayLeave(member) && isMovable(member.unit)))
      groups.push({ index: groups.length, entries, origin })
  }
  return groups
}

function mayLeave({ unit, machine }: UnitEntry): boolean {
  const { constraints, requirements } = unit
  const isInTransit = machine !== unit.machine || constraints?.isSpare || constraints?.move?.from !== undefined
  return !unitDataPolicy(unit).isBound && !isAnchored(unit) && !isInTransit && requirements.machineId === undefined
}

/** Whether a machine is worth trying, whichever units it has. Only `false` is certain. */
export function mayHost(model: ClusterModel, { entries }: MoveGroup, candidate: MachineEntry): boolean {
  const { isCordoned, capacity } = candidate.machine
  if (isCordoned) return false
  for (const entry of entries) {
    if (!model.hasMetadata(entry, candidate)) return false
    for (const { resource, amount } of entry.shape.needs)
      if (amount > freeAmount(amountOf(capacity, resource), 0)) return false
  }
  return true
}

/** The agent's decision about which units its machine should have. Rules: docs/rules/fleet.md §6.1. */
import { compareByName, type UnitEntry } from '../indexes/entries.ts'
import { MachineOccupancy } from '../indexes/occupancy.ts'
import { buildUnitEntries } from '../indexes/prepare-units.ts'
import type { ClusterState, Machine, TargetUnit, Unit } from '../model.ts'
import { checkPolicy } from '../options.ts'
import { defaultPolicy, type Policy } from '../policy.ts'
import { matchesMetadata } from './api-metadata.ts'
import { compareByPrecedence, conflictVerdict } from './placement-rules.ts'
import type { PlacementVerdict } from './verdict.ts'

/** The agent's own machine, as its registry entry says. */
export type LocalMachine = Machine & {
  /** `false` if the registry lacks this machine, which makes its unit list unreliable (docs/rules/fleet.md trap 1). */
  readonly isRegistered?: boolean | undefined
}

/** The units that one machine should have. */
export type MachineTargetUnits = {
  /** In name order, including inactive units. */
  readonly units: readonly TargetUnit[]
  /** Units that belong on this machine but are refused because of a conflict, in name order. */
  readonly refused: readonly { readonly unit: string; readonly verdict: PlacementVerdict }[]
  /** If `false`, the agent must change nothing until the machine is registered again. */
  readonly isCertain: boolean
}

/**
 * The units a machine should have: those scheduled on it, and the global ones whose metadata fits. Of two conflicting
 * units, the one with lower precedence is refused. The agent checks no other requirement.
 *
 * @throws SchedulerError scheduler/duplicate-unit
 */
export function computeTargetUnits(
  { units }: ClusterState,
  machine: LocalMachine,
  policy: Policy = defaultPolicy,
): MachineTargetUnits {
  checkPolicy(policy)
  const isUnregistered = machine.isRegistered === false
  if (isUnregistered && policy.unknownOwnMachine === 'keep-units') return { units: [], refused: [], isCertain: false }
  // If the machine's record is missing from its etcd directory, fleet's agent sees ID "" and no metadata.
  const own = isUnregistered ? { id: '', metadata: {} } : machine
  const { entries: candidates } = buildUnitEntries({ units: units.filter((unit) => belongsOn(unit, own)) }, { policy })
  const occupancy = new MachineOccupancy()
  const accepted: UnitEntry[] = []
  const refused: { readonly entry: UnitEntry; readonly verdict: PlacementVerdict }[] = []
  for (const entry of inOrderOfClaim(candidates, policy)) {
    const takesRoom = entry.isWanted || inactiveTakesRoom(entry, policy)
    const other = takesRoom ? occupancy.firstConflict(entry) : undefined
    if (other !== undefined) {
      refused.push({ entry, verdict: conflictVerdict(entry, other) })
      continue
    }
    accepted.push(entry)
    if (takesRoom) occupancy.add(entry)
  }
  return {
    units: accepted.sort(compareByName).map(targetOf),
    refused: refused
      .sort((one, other) => compareByName(one.entry, other.entry))
      .map(({ entry, verdict }) => ({ unit: entry.unit.name, verdict })),
    isCertain: true,
  }
}

/** Whether a unit is scheduled on the machine, or is global and finds its metadata there. */
export function belongsOn(unit: Unit, own: Machine): boolean {
  if (!unit.requirements.global) return unit.machine === own.id
  return matchesMetadata(unit, own)
}

/** Sorts by precedence in a conflict: by name in fleet, else scheduled units first (docs/rules/fleet.md trap 10). */
function inOrderOfClaim(entries: readonly UnitEntry[], { conflicts }: Policy): readonly UnitEntry[] {
  if (conflicts === 'each-its-own') return entries
  return [
    ...entries.filter(({ isGlobal }) => !isGlobal).sort(compareByPrecedence),
    ...entries.filter(({ isGlobal }) => isGlobal),
  ]
}

/** In fleet, an inactive unit still blocks units that conflict with it (docs/rules/fleet.md traps 8 and 10). */
const inactiveTakesRoom = ({ isGlobal }: UnitEntry, policy: Policy): boolean =>
  isGlobal ? policy.inactiveGlobals === 'counted' : policy.conflicts === 'each-its-own'

const targetOf = ({ unit: { name, targetState, unknownTargetState, hash } }: UnitEntry): TargetUnit => ({
  name,
  targetState,
  unknownTargetState,
  hash,
})

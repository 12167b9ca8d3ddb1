/**
 * Ranks the machines that can run a unit with placement settings: first by whether its `MachineOf=` dependents can
 * follow, then by `Spread=`, then by load. The ranking never rules a machine out.
 */
import { parseFleetName } from '@cluster/unit-file'
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { MachineEntry, UnitEntry } from '../indexes/entries.ts'
import { unsupportedKeysOf } from './placement-rules.ts'
import { collidesWith, declaredPorts } from './ports.ts'

/** A machine's rank. Lower numbers are better, and earlier ones count more. */
type Ranking = (machine: MachineEntry) => readonly number[]

/** The ranking for a unit that has no machine; `undefined` if only the load counts. */
export function rankingFor(model: ClusterModel, entry: UnitEntry): Ranking | undefined {
  if (entry.unit.settings === undefined && (entry.followers === undefined || !model.units.hasSettings()))
    return undefined
  const together = new Set([entry])
  for (const member of together) for (const follower of member.followers ?? []) together.add(follower)
  const ports = [...together].flatMap(expectedPorts)
  const needy = [...together].filter((member) => member !== entry && member.unit.settings?.agentKeys.length)
  const spread = [...together].map((member) => spreadOf(model, member)).find((ranking) => ranking !== undefined)
  if (ports.length === 0 && needy.length === 0 && spread === undefined) return undefined
  const collides = collidesWith(ports)
  // Ports of stopped containers count here, so that a later start finds its port free.
  const isPortTaken = ({ units }: MachineEntry): boolean =>
    ports.length > 0 && units.members.some((other) => !together.has(other) && expectedPorts(other).some(collides))
  return (machine) => [
    Number(needy.some(({ unit }) => unsupportedKeysOf(unit, machine.machine).length > 0) || isPortTaken(machine)),
    ...(spread?.(machine) ?? []),
  ]
}

const expectedPorts = ({ unit }: UnitEntry): readonly string[] =>
  unit.settings?.companionPorts?.length
    ? [...declaredPorts(unit), ...unit.settings.companionPorts]
    : declaredPorts(unit)

/** Counts the members of the unit's group with the machine's value of `Spread=`, and on the machine. Spares do not count. */
function spreadOf(model: ClusterModel, { unit }: UnitEntry): Ranking | undefined {
  const key = unit.settings?.spread
  const template = key === undefined ? undefined : parseFleetName(unit.name)?.template
  if (key === undefined || !template) return undefined
  const countOn = ({ units }: MachineEntry): number => units.countInstances(template)
  if (key === 'machine') return (machine) => [countOn(machine)]
  // Machines that lack the key count as one value.
  const valueAt = ({ machine: { metadata } }: MachineEntry): string =>
    Object.hasOwn(metadata, key) ? `=${metadata[key]}` : ''
  const byValue = new Map<string, number>()
  for (const machine of model.machines.inOrder) {
    const value = valueAt(machine)
    byValue.set(value, (byValue.get(value) ?? 0) + countOn(machine))
  }
  return (machine) => [byValue.get(valueAt(machine)) ?? 0, countOn(machine)]
}

/** The machine with the lowest finite penalty, then the best rank, then the lowest load, then the smallest ID. */
export function selectRanked(
  machines: readonly MachineEntry[],
  penaltyOf: (machine: MachineEntry) => number,
  ranking: Ranking,
): MachineEntry | undefined {
  let best: { readonly machine: MachineEntry; readonly rank: readonly number[] } | undefined
  for (const machine of machines) {
    const penalty = penaltyOf(machine)
    if (penalty === Number.POSITIVE_INFINITY) continue
    const rank = [penalty, ...ranking(machine), machine.load, machine.rank]
    if (best === undefined || isLower(rank, best.rank)) best = { machine, rank }
  }
  return best?.machine
}

function isLower(one: readonly number[], other: readonly number[]): boolean {
  const at = one.findIndex((value, index) => value !== other[index])
  return (one[at] ?? 0) < (other[at] ?? 0)
}

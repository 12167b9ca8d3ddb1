/**
 * Which moves of a drain wait for a step of the leader, and which of those a budget holds up. The leader's `admitSteps` decides
 * on the present; this asks the same `fitsBudget` about the cluster as it would be at rest, with all spares passed.
 */
import type { PlacementImpact } from '@cluster/fleet-ops'
import type { QuestionScenario } from '@cluster/fleet-ops/internal'
import { getOrCreate, groupBy } from '@cluster/prelude/internal'
import { fitsBudget, groupOf } from '@cluster/rollout/internal'
import { indexCompanions } from '@cluster/scheduler/internal'
import { readFleetSettings } from '@cluster/unit-file'
import type { Cluster } from './cluster.ts'

/** `waitsFor` is a member that is unavailable, and uses up the budget that the step needs. */
export type DrainStep = { readonly waitsFor: string | undefined }

/**
 * The steps, by the name of each unit that moves in one.
 *
 * @param held the units that the brake would keep on lost machines
 */
export function findDrainSteps(
  cluster: Cluster,
  { drained, lost }: Pick<QuestionScenario, 'drained' | 'lost'>,
  { moves, unplaced }: PlacementImpact,
  held: ReadonlySet<string>,
): ReadonlyMap<string, DrainStep> {
  const { units, machines, upMachines, unitStatuses } = cluster
  const placeOf = (unit: string): string => units.get(unit)?.machineId ?? ''
  const isDraining = (id: string): boolean =>
    !lost.includes(id) &&
    upMachines().has(id) &&
    (drained.includes(id) || [machines.get(id)?.cordon, machines.get(id)?.state].includes('draining'))
  const leaving = moves.filter(({ unit }) => isDraining(placeOf(unit)))
  if (leaving.length === 0) return new Map()

  const planned = new Map(cluster.snapshot().state.units.map((unit) => [unit.name, unit]))
  const companionsOf = indexCompanions(planned)
  const launched = [...units.values()].flatMap(({ name, targetState }) =>
    targetState === 'launched' && !planned.get(name)?.constraints?.isSpare ? name : [],
  )
  const groups = groupBy(launched, groupOf)
  const placed = new Set(moves.map(({ unit }) => unit))
  const stranded = new Set(unplaced.flatMap(({ unit }) => (isDraining(placeOf(unit)) ? [] : unit)))
  const isUnavailable = (unit: string): boolean => {
    const { tone, kind } = unitStatuses(unit)[0] ?? {}
    if (held.has(unit) || stranded.has(unit)) return true
    return kind === 'waiting' ? !placed.has(unit) : kind !== 'stopped' && (tone === 'failed' || tone === 'waiting')
  }
  const unavailable = new Map<string, readonly string[]>()

  /** A step on a unit that is unavailable itself needs no budget. */
  const blockerOf = (unit: string): string | undefined => {
    const members = groups.get(groupOf(unit)) ?? []
    if (!members.includes(unit) || isUnavailable(unit)) return undefined
    const away = getOrCreate(unavailable, groupOf(unit), () => members.filter(isUnavailable))
    const { maxUnavailable, maxSurge } = readFleetSettings(unit, units.get(unit)?.options ?? [])
    const counts = { size: members.length, away: away.length, passedSpares: maxSurge }
    return fitsBudget(maxUnavailable, counts, 1) ? undefined : away[0]
  }
  return new Map(
    leaving.flatMap(({ unit }) => {
      const budgeted = companionsOf(unit).filter((name) => planned.get(name)?.settings?.hasBudget)
      return budgeted.length === 0 ? [] : [[unit, { waitsFor: budgeted.map(blockerOf).find(Boolean) }]]
    }),
  )
}

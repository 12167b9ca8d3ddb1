/**
 * Has the store lost data? If its history is younger than what this machine has seen, it was wiped, replaced or restored from
 * a backup. That it does not know a unit means nothing then: each unit that runs here and is missing there is kept, until
 * somebody has submitted it again and it has a machine. The first one that is submitted must not stop all others, and
 * neither must a restart of fleetd.
 */
import { excerpt } from '@cluster/prelude'
import type { FleetEvents } from '../events.ts'
import type { ClusterView, RegistryUnit } from '../registry/cluster-view.ts'
import type { Checkpointer } from './checkpoint.ts'

export type DataLossGuard = {
  /** @param resync everything was read anew */
  readonly observe: (view: ClusterView, resync: boolean) => void
  /** Whether the unit runs here, and what the store says of it does not count yet. */
  readonly protects: (unit: string) => boolean
}

export function createDataLossGuard(
  checkpointer: Checkpointer,
  events: Pick<FleetEvents, 'storeLostData'>,
): DataLossGuard {
  /** The latest that this machine saw, also in an earlier life. */
  let latest = checkpointer.record().presenceRevision ?? 0

  return {
    observe(view, resync) {
      const isKnown = (unit: string): boolean => view.units.has(unit) || view.unreadableUnits.has(unit)
      const { kept: before, launched } = checkpointer.record()
      const missing = resync && view.revision < latest ? Object.keys(launched).filter((unit) => !isKnown(unit)) : []
      if (missing.length > 0) {
        events.storeLostData({ revision: view.revision, before: latest, units: excerpt(missing.join(' ')) })
      }
      latest = view.revision
      const kept = { ...before, ...Object.fromEntries(missing.map((unit) => [unit, 'unknown'])) }
      const left = Object.entries(kept).flatMap(([unit, state]) => {
        // What was submitted again and is gone now was destroyed.
        const isOver = isKnown(unit) ? isWantedSomewhere(view.units.get(unit)) : state === 'known'
        return isOver ? [] : [[unit, isKnown(unit) ? 'known' : 'unknown'] as const]
      })
      const isNews = left.length !== Object.keys(before).length || left.some(([unit, state]) => before[unit] !== state)
      if (isNews) checkpointer.update({ kept: Object.fromEntries(left) })
    },
    protects: (unit) => checkpointer.record().kept[unit] !== undefined,
  }
}

/** A unit is first submitted, then wanted, then placed: until then it is no reason to end the one that runs. */
const isWantedSomewhere = (unit: RegistryUnit | undefined): boolean =>
  unit !== undefined && (unit.machine !== undefined || (unit.requirements.global && unit.targetState !== 'inactive'))

/**
 * Protects running units after the store has lost data. If the store's revision is lower than one that this machine has
 * seen, the store was wiped, replaced or restored from a backup. The agent then keeps every running unit that the store
 * lacks, until that unit is submitted and scheduled again. The protection is per unit, and survives a restart of
 * fleetd.
 */

import { excerpt } from '@cluster/prelude/internal'
import type { FleetEvents } from '../events.ts'
import type { ClusterView, RegistryUnit } from '../registry/cluster-view.ts'
import { type Checkpointer, lastKnownRevision } from './checkpoint.ts'

/**
 * After a restore, the revision may be higher by the time this machine returns, because an idle store's does not grow.
 * `generation` or `storeId` then changes.
 */
export function createDataLossGuard(
  checkpointer: Checkpointer,
  events: Pick<FleetEvents, 'storeLostData'>,
  generation?: () => number | undefined,
  storeId?: () => string | undefined,
) {
  /** The last revision that this machine has seen, including before a restart of fleetd. */
  let latest = lastKnownRevision(checkpointer.record())

  return {
    /** Call this after every registry update. @param resync whether the whole registry was read again */
    observe(view: ClusterView, resync: boolean): void {
      const isKnown = (unit: string): boolean => view.units.has(unit) || view.unreadableUnits.has(unit)
      const { kept: before, launched, storeGeneration: known = 0 } = checkpointer.record()
      const storeGeneration = generation?.() ?? known
      if (storeGeneration !== known) checkpointer.update({ storeGeneration })
      const [id, knownId] = [storeId?.(), checkpointer.record().storeId]
      if (resync && id !== undefined && id !== knownId) checkpointer.update({ storeId: id })
      const isOtherStore = id !== undefined && id !== (knownId ?? id)
      const hasGoneBack = isOtherStore || (resync && (view.revision < latest || storeGeneration !== known))
      const missing = hasGoneBack ? Object.keys(launched).filter((unit) => !isKnown(unit)) : []
      if (missing.length > 0) {
        events.storeLostData({ revision: view.revision, before: latest, units: excerpt(missing.join(' ')) })
      }
      latest = view.revision
      const kept = { ...before, ...Object.fromEntries(missing.map((unit) => [unit, 'unknown'])) }
      const left = Object.entries(kept).flatMap(([unit, state]) => {
        // A unit that was submitted again and is missing now has been destroyed on purpose.
        const isOver = isKnown(unit) ? isWantedSomewhere(view.units.get(unit)) : state === 'known'
        return isOver ? [] : [[unit, isKnown(unit) ? 'known' : 'unknown'] as const]
      })
      const isNews = left.length !== Object.keys(before).length || left.some(([unit, state]) => before[unit] !== state)
      if (isNews) checkpointer.update({ kept: Object.fromEntries(left) })
    },
    /** Whether the agent must leave the unit running, whatever the registry says. */
    protects: (unit: string): boolean => checkpointer.record().kept[unit] !== undefined,
  }
}

/** Whether a resubmitted unit is scheduled again, or global and active. Until then its running instance stays protected. */
const isWantedSomewhere = (unit: RegistryUnit | undefined): boolean =>
  unit !== undefined && (unit.machine !== undefined || (unit.requirements.global && unit.targetState !== 'inactive'))

/**
 * Protects running units after the store has lost data. If the store's revision is lower than one that this machine has
 * seen, the store was wiped, replaced or restored from a backup. The agent then keeps every running unit that the store
 * lacks, until that unit is submitted and scheduled again. The protection is per unit, and survives a restart of
 * fleetd.
 */

import { excerpt } from '@cluster/prelude'
import type { FleetEvents } from '../events.ts'
import type { ClusterView, RegistryUnit } from '../registry/cluster-view.ts'
import { observeStore, type StoreIdentity } from '../registry/store-replacement.ts'
import { type Checkpointer, lastSeenStore } from './checkpoint.ts'

export function createDataLossGuard(
  checkpointer: Checkpointer,
  events: Pick<FleetEvents, 'storeLostData'>,
  identity: StoreIdentity,
) {
  let last = lastSeenStore(checkpointer.record())

  return {
    /** Call this after every registry update. @param resync whether the whole registry was read again */
    observe(view: ClusterView, resync: boolean): void {
      const isKnown = (unit: string): boolean => view.units.has(unit) || view.unreadableUnits.has(unit)
      const { kept: before, launched, storeGeneration = 0, storeId } = checkpointer.record()
      const { seen, isReplaced } = observeStore(last, { revision: view.revision, resync }, identity)
      const missing = isReplaced ? Object.keys(launched).filter((unit) => !isKnown(unit)) : []
      if (missing.length > 0) {
        events.storeLostData({ revision: view.revision, before: last.revision, units: excerpt(missing.join(' ')) })
      }
      // Until a full read, the view still has the units of the old store, so a new ID must count again then.
      last = resync ? seen : { ...seen, id: last.id }
      if ((last.generation ?? 0) !== storeGeneration || last.id !== storeId)
        checkpointer.update({ storeGeneration: last.generation, storeId: last.id })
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

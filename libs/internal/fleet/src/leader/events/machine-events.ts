/** Derives the events of machines. A missing machine causes none until its loss is confirmed. Pure. */
import { type ClusterView, rebootSlotOf } from '../../registry/cluster-view.ts'
import { setOrDelete } from '../../registry/snapshot-map.ts'
import { allKeys, type Moment } from './observation.ts'

export type MachineMemory = {
  readonly status: 'up' | 'down'
  readonly isShuttingDown: boolean
  /** The machine was up before this leader began, and has been since. */
  readonly isInherited: boolean
}

export function createMachineTracker() {
  const known = new Map<string, MachineMemory>()
  const cordons = new Map<string, string>()
  /** Machines whose key is gone and whose loss is not confirmed, with the time at which it went. */
  const missing = new Map<string, number>()

  return {
    known,
    missing,
    allIds: (view: ClusterView) => allKeys(known, cordons, view.machines, view.cordons, view.records.machineRecord),
    observe({ view, atMs, isBaseline, emit }: Moment, id: string): void {
      const live = view.machines.get(id)
      const stored = view.records.machineRecord.get(id)
      const before = known.get(id)
      if (isBaseline && stored !== undefined) {
        const isUp = live !== undefined || stored.downSinceMs === undefined
        known.set(id, { status: isUp ? 'up' : 'down', isShuttingDown: stored.isShutDown === true, isInherited: isUp })
      } else if (live !== undefined && !isBaseline) {
        if (before?.status !== 'up') emit('machine', id, { fact: { kind: 'up', isAgain: before && true } })
        const isInherited = before?.isInherited === true
        known.set(id, { status: 'up', isShuttingDown: live.shutdown !== undefined, isInherited })
      } else if (stored === undefined && before?.status === 'down') known.delete(id)
      const isMissing = live === undefined && known.get(id)?.status === 'up'
      setOrDelete(missing, id, isMissing ? (missing.get(id) ?? atMs) : undefined)

      const stated = view.cordons.get(id)
      const cordon = stated && (stated.drain ? 'draining' : 'cordoned')
      if (cordon !== cordons.get(id)) emit('machine', id, { fact: { kind: cordon ?? 'uncordoned' } })
      setOrDelete(cordons, id, cordon)
    },
    /** Records the confirmed losses. Returns the machines whose units now need another. */
    confirmLosses({ view, emit }: Moment, isLost: (machine: string) => boolean): ReadonlySet<string> {
      const lost = new Set<string>()
      for (const [id, atMs] of missing) {
        if (!isLost(id)) continue
        const isRebooting = rebootSlotOf(view, id)?.state === 'cleared'
        const isShuttingDown = known.get(id)?.isShuttingDown === true || isRebooting
        emit('machine', id, { atMs, fact: { kind: isShuttingDown ? 'shut-down' : 'lost' } })
        known.set(id, { status: 'down', isShuttingDown, isInherited: false })
        missing.delete(id)
        // The event of the clearance names the units that stay on a machine while it reboots.
        if (!isRebooting) lost.add(id)
      }
      return lost
    },
  }
}

/** Predicts reboots. Machines reboot in turn, so each is drained, and then lost, by itself. */
import { canAcknowledge } from '@cluster/fleet-api/browser'
import { findRunningJobs } from '../cluster/running-jobs.ts'
import type { ClusterMirror } from '../mirror/cluster-mirror.ts'
import { compareNames } from '../text.ts'
import { isQuorumLost, storeEffect } from './losses.ts'
import { predictMoves } from './predict-moves.ts'

/**
 * `down`: the units that cannot leave, and are down while their machine reboots. `jobs`: those that are running there. `store`: the worst effect on it.
 * `waitsForStore`: the leader gives no slot while a member of the store is down. Only the first `drainsMax` machines are drained, because each costs a pass over all units.
 */
export function predictReboots(
  cluster: ClusterMirror,
  machineIds: readonly string[],
  { isForced = false, drainsMax = Infinity } = {},
) {
  const drains = machineIds.slice(0, drainsMax).map((id) => predictMoves(cluster, { drained: [id], isForced }))
  const stores = machineIds.flatMap((id) => storeEffect(cluster, [id]) ?? [])
  const store = stores.find(isQuorumLost) ?? stores[0]
  const isDegraded = typeof cluster.store === 'object' && !cluster.store.members.every(canAcknowledge)
  return {
    waitsForStore: isDegraded && (!isForced || isQuorumLost(store)),
    moves: drains.flatMap(({ moves }) => moves),
    held: drains.flatMap(({ held }) => held),
    down: drains.flatMap(({ unplaced }) => unplaced.map(({ unit }) => unit)).sort(compareNames),
    jobs: findRunningJobs(cluster)
      .filter(({ machineId }) => machineIds.includes(machineId))
      .map(({ name: unit, machineId: machine }) => ({ kind: 'job' as const, unit, machine, isEnded: isForced })),
    store,
  }
}

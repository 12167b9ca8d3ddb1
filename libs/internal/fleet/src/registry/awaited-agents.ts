/**
 * After a restore, the agents of the backup are missing because they cannot find the new members, and probably still run
 * their units. So their absence is no loss: the units wait until the agent is back, or revoked without a successor.
 */
import type { Kv } from '@cluster/kv'
import type { ClusterView } from './cluster-view.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { registryRangeOptions } from './stored-value.ts'

/** Whether the units of a machine wait for its return after a restore. The leader ends that when it registers. */
export const isAwaitedAgent = ({ machines, records }: ClusterView, id: string): boolean =>
  records.machineRecord.get(id)?.isAwaited === true && !machines.has(id)

/**
 * Marks the agents that were up when the backup was made. Call it before a leader runs on the restored store; it is
 * idempotent.
 *
 * @throws KvError
 */
export async function awaitAgents(kv: Kv, keyspace: Keyspace, nowMs: number, signal: AbortSignal): Promise<void> {
  const keys = createKeyClient(kv, keyspace, 'engine')
  for (const { key } of (await kv.range(keyspace.machines, signal, registryRangeOptions)).entries) {
    const meaning = keyspace.parse(key)
    if (meaning.kind !== 'machine-record') continue
    const before = await keys.machineRecord(meaning.machine).get(signal)
    if (before?.isAgent !== true || before.isShutDown || before.downSinceMs !== undefined) continue
    // The registration in a recent backup has not expired yet, and the leader would take it for the agent's return.
    await kv.delete(keyspace.machine(meaning.machine), { signal })
    await keys
      .machineRecord(meaning.machine)
      .swap(before, { ...before, isAwaited: true, downSinceMs: Math.floor(nowMs) }, signal)
  }
}

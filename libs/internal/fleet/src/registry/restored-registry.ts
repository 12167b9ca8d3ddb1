/** Marks what a registry from a cluster backup may have wrong about the world, which has gone on since that backup. */
import type { Kv } from '@cluster/kv'
import { type BackupRecord, hasWayBack, isTransferring, phaseMeanings, withFailedTransfer } from '@cluster/rollout'
import { awaitAgents } from './awaited-agents.ts'
import { createKeyClient } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { registryRangeOptions } from './stored-value.ts'
import { markHomesUnconfirmed } from './unconfirmed-homes.ts'

/**
 * Marks the agents that may still run, and calls {@link markRestoredData}. Call it before a leader runs on the restored
 * store; it is idempotent.
 *
 * @throws KvError
 */
export async function prepareRestoredRegistry(kv: Kv, keyspace: Keyspace, nowMs: number, signal: AbortSignal) {
  await awaitAgents(kv, keyspace, nowMs, signal)
  await markRestoredData(kv, keyspace, nowMs, signal)
}

/**
 * Marks the homes that units may have left, and the backup sets whose repositories may have newer snapshots. That is all
 * that a restored etcd needs, because its agents still reach their members. It is idempotent.
 *
 * @throws KvError
 */
export async function markRestoredData(kv: Kv, keyspace: Keyspace, nowMs: number, signal: AbortSignal): Promise<void> {
  await markHomesUnconfirmed(kv, keyspace, signal)
  const keys = createKeyClient(kv, keyspace, 'engine')
  for (const { key } of (await kv.range(keyspace.backups, signal, registryRangeOptions)).entries) {
    const meaning = keyspace.parse(key)
    if (meaning.kind !== 'backup') continue
    const before = await keys.backup(meaning.unit).get(signal)
    if (before === undefined) continue
    const record = withCanceledTransfer(before, nowMs)
    await keys.backup(meaning.unit).swap(before, { ...record, mayLackSnapshots: true }, signal)
  }
}

/** A transfer of the backup has probably ended long ago. To repeat it would put its old snapshot over newer data. */
function withCanceledTransfer(record: BackupRecord, nowMs: number): BackupRecord {
  const { transfer } = record
  if (!isTransferring(transfer) || phaseMeanings[transfer.phase].hasSwitched || !hasWayBack(transfer)) return record
  const failure = { kind: 'canceled', text: 'the cluster was restored from a backup' } as const
  return withFailedTransfer(record, transfer, failure, Math.floor(nowMs))
}

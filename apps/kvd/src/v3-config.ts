/** Validates the flags of the v3 API. Pure. */
import { parseGoDuration } from '@cluster/go-text'
import type { AutoCompaction, V3Options } from '@cluster/kv-server'
import { err, ok, type Result } from '@cluster/prelude'
import type { KvdFlagValues } from './flags.ts'

type Values = KvdFlagValues['values']

/** The store takes no larger write, so larger messages need not be received. */
const requestBytesMax = 15 * 2 ** 20
const progressNotifyMsMin = 100

export function parseV3Flags(values: Values): Result<V3Options, string> {
  const { maxRequestBytes, maxTxnOps, quotaBackendBytes } = values
  if (maxRequestBytes < 1) return err('-max-request-bytes must be at least 1')
  if (values.authToken !== 'simple')
    return err('-auth-token must be simple: kvd signs its tokens with a key of the cluster')
  if (maxTxnOps < 1) return err('-max-txn-ops must be at least 1')
  const autoCompaction = parseAutoCompaction(values)
  if (!autoCompaction.ok) return autoCompaction
  const progressNotifyMs = values.experimentalWatchProgressNotifyInterval || values.watchProgressNotifyInterval
  return ok({
    requestBytesMax: Math.min(maxRequestBytes, requestBytesMax),
    tokenTtlMs: 1000 * Math.max(1, values.authTokenTtl),
    txnOperationsMax: maxTxnOps,
    quotaBytes: quotaBackendBytes || undefined,
    // As in etcd, 0 is the default. A timer cannot wait much longer than 24 days.
    progressNotifyMs:
      progressNotifyMs <= 0 ? undefined : Math.min(Math.max(progressNotifyMs, progressNotifyMsMin), 2 ** 30),
    autoCompaction: autoCompaction.value,
  })
}

function parseAutoCompaction(values: Values): Result<AutoCompaction | undefined, string> {
  const { autoCompactionMode: mode, autoCompactionRetention: retention } = values
  const count = /^\d*$/.test(retention) ? Number(retention) : undefined
  if (mode !== 'periodic' && mode !== 'revision')
    return err(`-auto-compaction-mode ${mode} must be periodic or revision`)
  if (count === 0) return ok(undefined)
  if (mode === 'revision') {
    if (count !== undefined) return ok({ mode, retentionRevisions: count })
    return err(
      `-auto-compaction-retention ${retention} must be a number of revisions, or use -auto-compaction-mode periodic`,
    )
  }
  const retentionMs = count === undefined ? parseGoDuration(retention) : count * 3_600_000
  if (retentionMs === undefined || retentionMs < 0)
    return err(`-auto-compaction-retention ${retention} must be a duration such as 30m, or a number of hours`)
  return ok(retentionMs === 0 ? undefined : { mode, retentionMs })
}

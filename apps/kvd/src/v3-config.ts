/** Validates the flags of the v3 API. Pure. */
import { parseGoDuration } from '@cluster/go-text'
import type { AutoCompaction } from '@cluster/kv-server'
import type { V3Options } from '@cluster/kv-server/internal'
import { err, ok, type Result } from '@cluster/prelude'
import type { KvdFlagValues } from './flags.ts'

type Values = KvdFlagValues['values']

/** The store takes no larger write, so larger messages need not be received. */
const requestBytesMax = 15 * 2 ** 20
const progressNotifyMsMin = 100

export function parseV3Flags(values: Values): Result<V3Options, string> {
  const { maxRequestBytes, maxTxnOps, quotaBackendBytes } = values
  if (maxRequestBytes < 1) return err('-max-request-bytes must be at least 1')
  const { metrics } = values
  if (metrics !== 'basic' && metrics !== 'extensive') return err(`-metrics ${metrics} must be basic or extensive`)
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
    metrics,
  })
}

export type JwtSettings = {
  readonly method: string
  readonly privateKeyFile: string | undefined
  readonly publicKeyFile: string | undefined
  readonly ttlMs: number
}

const jwtOptionNames = ['sign-method', 'priv-key', 'pub-key', 'ttl']

/** Parses `--auth-token`. Undefined for `simple`. */
export function parseAuthToken(text: string): Result<JwtSettings | undefined, string> {
  if (text === 'simple') return ok(undefined)
  const [kind, ...pairs] = text.split(',')
  if (kind !== 'jwt') return err('-auth-token must be simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE')
  const options = new Map<string, string>()
  for (const pair of pairs) {
    const [, name = '', value = ''] = /^([^=]+)=(.+)$/.exec(pair) ?? []
    if (!jwtOptionNames.includes(name) || options.has(name))
      return err(`-auth-token: jwt takes NAME=VALUE once for each of ${jwtOptionNames.join(', ')}; found ${pair}`)
    options.set(name, value)
  }
  const [method = '', privateKeyFile, publicKeyFile, ttl = '5m'] = jwtOptionNames.map((name) => options.get(name))
  if (!/^[HREP]S(256|384|512)$/.test(method))
    return err('-auth-token: sign-method must be RS, PS, ES or HS, followed by 256, 384 or 512')
  if (privateKeyFile === undefined && publicKeyFile === undefined)
    return err('-auth-token: jwt needs priv-key or pub-key')
  const ttlMs = parseGoDuration(ttl) ?? 0
  if (ttlMs <= 0) return err(`-auth-token: ttl=${ttl} must be a duration such as 10m`)
  return ok({ method, privateKeyFile, publicKeyFile, ttlMs })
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

/** Computes the writes that make one store's keys equal to another's. Pure. */
import type { Key, KvEntry } from '@cluster/kv'

export type CopyPlan = {
  readonly puts: readonly KvEntry[]
  readonly deletes: readonly Key[]
  /** Keys of the target whose value would be lost. */
  readonly lost: readonly Key[]
}

/**
 * Compares two key ranges. An entry with a TTL belongs to a program that renews it, so the copy with the longer TTL is
 * the newer one. Such entries are never deleted, because they expire by themselves.
 */
export function planCopy(source: readonly KvEntry[], target: readonly KvEntry[]): CopyPlan {
  const there = new Map(target.map((entry) => [entry.key, entry]))
  const wanted = new Set(source.map(({ key }) => key))
  const puts = source.filter((entry) => isNewer(entry, there.get(entry.key)))
  const deletes = target.filter(({ key, ttlSeconds }) => ttlSeconds === undefined && !wanted.has(key))
  const replaced = puts.filter(({ key, value }) => (there.get(key)?.value ?? value) !== value)
  return { puts, deletes: deletes.map(({ key }) => key), lost: [...replaced, ...deletes].map(({ key }) => key) }
}

/** Tolerance when TTLs are compared, because the two stores are read at different times. */
const slackSeconds = 60

function isNewer(entry: KvEntry, there: KvEntry | undefined): boolean {
  if (there === undefined) return true
  const isSame = entry.value === there.value
  if (entry.ttlSeconds === undefined || there.ttlSeconds === undefined) {
    return !isSame || entry.ttlSeconds !== there.ttlSeconds
  }
  return isSame ? entry.ttlSeconds > there.ttlSeconds + slackSeconds : entry.ttlSeconds >= there.ttlSeconds
}

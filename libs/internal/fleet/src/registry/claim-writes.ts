/**
 * Claims: lock keys for `AtMostOne=true` units. A machine writes its own key and then checks for those of others, so of
 * two concurrent attempts at least one sees the other. No machine needs the right to write another machine's key.
 */
import { type FollowOptions, follow, type Kv, type KvEntry } from '@cluster/kv'
import { pauseCauseOf } from './codec.ts'
import { createKeyClient } from './key-client.ts'
import { claimSecondsMax } from './keys.ts'
import type { Keyspace } from './keyspace.ts'

export type AtMostOneClaim = {
  readonly unit: string
  readonly machine: string
  /** Distinguishes a restarted fleetd from another machine with the same ID. */
  readonly bootId: string
  /** Differs for each attempt to take the lock, so that a delayed request cannot touch the key of a later attempt. */
  readonly token: string
}

export type AtMostOneClaimOutcome =
  | { readonly kind: 'held' }
  /** `machine` is the holder. It is absent if the attempt failed and no holder is known. */
  | { readonly kind: 'taken'; readonly machine?: string }

/** Safety margin between killing an `AtMostOne=true` unit and the expiry of its lock, against load and clock drift. */
const marginMs = 2000

const announcementTtlSeconds = 5

/** The TTL of a claim: until the unit's fencing deadline, plus the time that the unit may take to stop. */
export const claimTtlSeconds = (fencingTimeoutMs: number, graceMs: number): number =>
  Math.ceil((fencingTimeoutMs + graceMs + marginMs) / 1000)

const textOf = ({ bootId, token }: AtMostOneClaim): string => `${bootId} ${token}`

export function createAtMostOneClaimWrites(kv: Kv, keyspace: Keyspace) {
  const keys = createKeyClient(kv, keyspace, 'agent')
  const keyOf = ({ unit, machine }: AtMostOneClaim) => keys.claim(unit, machine)

  const rivalAmong = (entries: readonly KvEntry[], own: AtMostOneClaim): string | undefined =>
    entries.flatMap(({ key, value }) => {
      const meaning = keyspace.parse(key)
      if (meaning.kind !== 'claim') return []
      return meaning.machine === own.machine && value.startsWith(`${own.bootId} `) ? [] : [meaning.machine]
    })[0]

  const release = (claim: AtMostOneClaim, signal: AbortSignal) =>
    keyOf(claim).delete({ onlyIf: keyOf(claim).holds(textOf(claim)), signal })

  return {
    release,
    /** A key that this machine has already keeps the rest of its TTL, if that is longer. */
    async take(claim: AtMostOneClaim, ttlSecondsMin: number, signal: AbortSignal): Promise<AtMostOneClaimOutcome> {
      const [before, version] = await Promise.all([
        kv.range(keyspace.claims(claim.unit), signal),
        kv.get(keyspace.engineVersion, signal),
      ])
      const holder = rivalAmong(before.entries, claim)
      if (holder !== undefined) return { kind: 'taken', machine: holder }
      const own = before.entries.find(({ key }) => key === keyspace.claim(claim.unit, claim.machine))
      // A store that the cluster has left does not have the claims of the machines that have followed.
      if (own === undefined && pauseCauseOf(Number(version?.value)) === 'moved') return { kind: 'taken' }
      const onlyIf = keyOf(claim).holds(own?.value)
      const ttlSeconds = Math.max(ttlSecondsMin, Math.min(Math.ceil(own?.ttlSeconds ?? 0), claimSecondsMax))
      const written = await keyOf(claim).put(textOf(claim), { onlyIf, ttlSeconds, isLeased: true, signal })
      if (!written.ok) return { kind: 'taken' }
      const { entries } = await kv.range(keyspace.claims(claim.unit), signal)
      // If the read lacks the lock key just written, it came from a store member that lags behind.
      if (!entries.some(({ value }) => value === textOf(claim))) return { kind: 'taken' }
      const rival = rivalAmong(entries, claim)
      if (rival === undefined) return { kind: 'held' }
      // Keep a lock key that existed before this attempt, because it may still protect a running unit.
      if (own === undefined) await release(claim, signal)
      return { kind: 'taken', machine: rival }
    },
    /** Tells the other machines that have a claim that this one's store is about to pause. Resolves to whether any has. */
    async announceRestart(machine: string, signal: AbortSignal): Promise<boolean> {
      const { entries } = await kv.range(keyspace.allClaims, signal)
      const isOfOther = (meaning: ReturnType<Keyspace['parse']>) =>
        meaning.kind === 'claim' && meaning.machine !== machine
      if (!entries.some(({ key }) => isOfOther(keyspace.parse(key)))) return false
      await keys.restart(machine).put('', { ttlSeconds: announcementTtlSeconds, signal })
      return true
    },
    /** Calls `onRestart` for each announcement, until the signal of the options fires. */
    async followRestarts(onRestart: () => void, options: FollowOptions): Promise<void> {
      let known = new Set<number>()
      for await (const update of follow(kv, keyspace.restarts, options)) {
        if (update.kind === 'unavailable') continue
        const revisions = Array.from(update.entries.values(), ({ revision }) => revision)
        if (revisions.some((revision) => !known.has(revision))) onRestart()
        known = new Set(revisions)
      }
    },
    /** Renews the TTL of the unit's lock key. Resolves to `false` if the key is gone. */
    renew: async (claim: AtMostOneClaim, ttlSeconds: number, signal: AbortSignal): Promise<boolean> =>
      (await keyOf(claim).refresh(textOf(claim), ttlSeconds, signal)).ok,
  }
}

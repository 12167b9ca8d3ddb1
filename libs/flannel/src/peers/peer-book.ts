/**
 * Caches the decision about each other machine's lease. A lease is checked again only when it changes, or when the
 * local interface, devices or routes do. Each rejection is logged once.
 */
import { emptyState } from '@cluster/linux-net/state'
import type { Peer } from '../backends/backend.ts'
import type { FlannelEvents } from '../events.ts'
import { addToScope, emptyScope, type Scope } from '../kernel/scope.ts'
import type { KnownLease } from '../leases/known-lease.ts'
import { type Judgement, judge, type Landscape, landscapeOf, peersOf, type Standpoint } from './judge-peers.ts'
import { settleClaims } from './settle-claims.ts'

export type PeerBook = {
  readonly judgements: () => readonly Judgement[]
  /** The machines that packets can be sent to; the same list as long as nothing changed. */
  readonly peers: () => readonly Peer[]
  /** Checks the leases that have changed. */
  readonly read: (leases: ReadonlyMap<string, KnownLease>, standpoint: Standpoint) => void
  /** The kernel objects affected by changes since the last call; `undefined` means all. */
  readonly takeScope: () => Scope | undefined
  /** Takes a new local topology. The cached decisions stay if it is unchanged. */
  readonly look: (landscape: Landscape) => void
  /** Discards all decisions, after a change of the local interface or device. */
  readonly startOver: () => void
}

export function createPeerBook(
  { network, backend }: Pick<Standpoint, 'network' | 'backend'>,
  events: Pick<FlannelEvents, 'peers' | 'peerRefused' | 'peerIgnored'>,
): PeerBook {
  let landscape = landscapeOf(emptyState, { network, devices: new Set() }, [])
  /** By key. */
  const judged = new Map<string, { readonly lease: KnownLease; readonly judgement: Judgement | undefined }>()
  const told = new Map<string, string>()
  let judgements: readonly Judgement[] = []
  /** Peers that lost a conflict with an older lease, by lease key. */
  let claimed: ReadonlyMap<string, Peer> = new Map()
  let peers: readonly Peer[] = []
  let scope: Scope | undefined

  const touch = (judgement: Judgement | undefined): void => {
    if (scope !== undefined && judgement?.kind === 'peer') addToScope(scope, judgement.peer)
  }

  /** Updates the cached decisions, and returns whether any changed. */
  function judgeChanges(leases: ReadonlyMap<string, KnownLease>, standpoint: Standpoint): boolean {
    let changed = judged.size !== leases.size
    for (const [key, lease] of leases) {
      const before = judged.get(key)
      if (before?.lease === lease) continue
      const isSame = before !== undefined && before.lease.value === lease.value
      const judgement = isSame ? withLease(before.judgement, lease) : judge(lease, standpoint, landscape)
      judged.set(key, { lease, judgement })
      if (isSame) continue
      changed = true
      touch(before?.judgement)
      touch(judgement)
    }
    // Every current lease is in the cache now, so any extra entries are deleted leases.
    for (const [key, { judgement }] of judged.size === leases.size ? [] : judged) {
      if (leases.has(key)) continue
      touch(judgement)
      judged.delete(key)
      told.delete(key)
    }
    return changed
  }

  /** An unchanged lease can win or lose a conflict when another one changes, so add it to the scope, too. */
  function noteClaims(before: readonly Judgement[]): void {
    const now = new Map<string, Peer>()
    for (const [index, judgement] of before.entries())
      if (judgement.kind === 'peer' && judgement !== judgements[index]) now.set(judgement.lease.key, judgement.peer)
    for (const [one, other] of [
      [claimed, now],
      [now, claimed],
    ] as const) {
      for (const [key, peer] of one) if (scope !== undefined && !other.has(key)) addToScope(scope, peer)
    }
    claimed = now
  }

  function tell(judgement: Judgement): void {
    const { key, subnetText: subnet, publicIpText: publicIp } = judgement.lease
    if (judgement.kind === 'peer') {
      told.delete(key)
    } else if (told.get(key) !== judgement.reason) {
      told.set(key, judgement.reason)
      const fields = { subnet, publicIp, reason: judgement.reason }
      if (judgement.kind === 'refused') events.peerRefused(judgement.cause, fields)
      else if (backend.type !== 'alloc') events.peerIgnored(judgement.cause, fields)
    }
  }

  function startOver(): void {
    scope = undefined
    judged.clear()
  }

  return {
    judgements: () => judgements,
    peers: () => peers,
    read(leases, standpoint) {
      if (!judgeChanges(leases, standpoint)) return
      const all: Judgement[] = []
      for (const { judgement } of judged.values()) if (judgement !== undefined) all.push(judgement)
      judgements = settleClaims(all)
      for (const judgement of judgements) tell(judgement)
      noteClaims(all)
      peers = peersOf(judgements)
      events.peers({ usable: peers.length, known: judgements.length })
    },
    takeScope() {
      const taken = scope
      scope = emptyScope()
      return taken
    },
    look(next) {
      const isSame = next.fingerprint === landscape.fingerprint
      landscape = next
      if (!isSame) startOver()
    },
    startOver,
  }
}

const withLease = (judgement: Judgement | undefined, lease: KnownLease): Judgement | undefined =>
  judgement === undefined ? undefined : { ...judgement, lease }

/**
 * Caches, for each other machine's lease, whether it is accepted as a peer. A lease is checked again only when it
 * changes, or when the local interface, devices or routes do. Each rejection is logged once.
 */
import { emptyNetworkState } from '@cluster/net-state'
import type { Peer } from '../backends/backend.ts'
import type { FlannelEvents } from '../events.ts'
import { addPeerToDiffScope, emptyDiffScope, type IncrementalDiffScope } from '../kernel/scope.ts'
import type { CachedLease } from '../leases/lease-cache.ts'
import {
  acceptedPeers,
  evaluateLease,
  extractLocalTopology,
  type LeaseCheckContext,
  type LocalTopology,
  type PeerDecision,
} from './evaluate-lease.ts'
import { resolveLeaseConflicts } from './resolve-conflicts.ts'

export type PeerCache = ReturnType<typeof createPeerCache>

export function createPeerCache(
  { network, backend }: Pick<LeaseCheckContext, 'network' | 'backend'>,
  events: Pick<FlannelEvents, 'peers' | 'peerRefused' | 'peerIgnored'>,
) {
  let topology = extractLocalTopology(emptyNetworkState, { network, devices: new Set() }, [])
  /** The last evaluation of each lease, by lease key. */
  const evaluated = new Map<string, { readonly lease: CachedLease; readonly decision: PeerDecision | undefined }>()
  const told = new Map<string, string>()
  let decisions: readonly PeerDecision[] = []
  /** Peers that lost a conflict with an older lease, by lease key. */
  let claimed: ReadonlyMap<string, Peer> = new Map()
  let peers: readonly Peer[] = []
  let scope: IncrementalDiffScope | undefined

  const touch = (decision: PeerDecision | undefined): void => {
    if (scope !== undefined && decision?.kind === 'peer') addPeerToDiffScope(scope, decision.peer)
  }

  /** Validates the new and changed leases, and returns whether any cached result changed. */
  function evaluateChanges(leases: ReadonlyMap<string, CachedLease>, local: LeaseCheckContext): boolean {
    let changed = evaluated.size !== leases.size
    for (const [key, lease] of leases) {
      const before = evaluated.get(key)
      if (before?.lease === lease) continue
      const isSame = before !== undefined && before.lease.value === lease.value
      const decision = isSame ? before.decision && { ...before.decision, lease } : evaluateLease(lease, local, topology)
      evaluated.set(key, { lease, decision })
      if (isSame) continue
      changed = true
      touch(before?.decision)
      touch(decision)
    }
    // Every current lease is in the cache now, so any extra entries are deleted leases.
    for (const [key, { decision }] of evaluated.size === leases.size ? [] : evaluated) {
      if (leases.has(key)) continue
      touch(decision)
      evaluated.delete(key)
      told.delete(key)
    }
    return changed
  }

  /** A lease change can make an unchanged lease win or lose a subnet or MAC conflict, so diff its routes too. */
  function noteClaims(before: readonly PeerDecision[]): void {
    const now = new Map<string, Peer>()
    for (const [index, decision] of before.entries())
      if (decision.kind === 'peer' && decision !== decisions[index]) now.set(decision.lease.key, decision.peer)
    if (scope !== undefined) {
      for (const [key, peer] of [...claimed, ...now])
        if (claimed.has(key) !== now.has(key)) addPeerToDiffScope(scope, peer)
    }
    claimed = now
  }

  function tell(decision: PeerDecision): void {
    const { key, subnetText: subnet, publicIpText: publicIp } = decision.lease
    if (decision.kind === 'peer') {
      told.delete(key)
    } else if (told.get(key) !== decision.reason) {
      told.set(key, decision.reason)
      const fields = { subnet, publicIp, reason: decision.reason }
      if (decision.kind === 'refused') events.peerRefused(decision.cause, fields)
      else if (backend.type !== 'alloc') events.peerIgnored(decision.cause, fields)
    }
  }

  function invalidate(): void {
    scope = undefined
    evaluated.clear()
  }

  return {
    decisions: () => decisions,
    /** The machines that packets can be sent to; the same list as long as nothing changed. */
    peers: () => peers,
    /** Checks the leases that have changed. */
    read(leases: ReadonlyMap<string, CachedLease>, local: LeaseCheckContext) {
      if (!evaluateChanges(leases, local)) return
      const all: PeerDecision[] = []
      for (const { decision } of evaluated.values()) if (decision !== undefined) all.push(decision)
      decisions = resolveLeaseConflicts(all)
      for (const decision of decisions) tell(decision)
      noteClaims(all)
      peers = acceptedPeers(decisions)
      events.peers({ usable: peers.length, known: decisions.length })
    },
    /**
     * Returns the routes, neighbours and FDB entries that lease changes since the last call affect; `undefined`: all.
     */
    takeScope() {
      const taken = scope
      scope = emptyDiffScope()
      return taken
    },
    /** Updates the local routes and addresses used to validate leases. Cached results stay if nothing changed. */
    look(next: LocalTopology) {
      const isSame = next.fingerprint === topology.fingerprint
      topology = next
      if (!isSame) invalidate()
    },
    /** Discards all cached lease validations, after a change of the local interface or device. */
    invalidate,
  }
}

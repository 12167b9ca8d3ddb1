/**
 * Resolves conflicts between leases that claim the same subnet or MAC address. The older lease wins, so a new lease
 * cannot hijack a machine's traffic. Pure.
 */
import { getOrCreate } from '@cluster/prelude'
import type { Net4 } from '@cluster/subnet'
import type { PeerDecision } from './evaluate-lease.ts'

type Claim = PeerDecision & { readonly kind: 'peer' }

/** Of two leases with overlapping subnets or the same MAC address, marks the newer as refused. The order is kept. */
export function resolveLeaseConflicts(decisions: readonly PeerDecision[]): readonly PeerDecision[] {
  const claims = decisions.filter((decision) => decision.kind === 'peer')
  const book = createClaimBook(claims)
  // Fast path: without conflicts the order does not matter, which avoids sorting thousands of leases at each change.
  if (claims.every((claim) => book.add(claim) === undefined)) return decisions
  const settled = createClaimBook(claims)
  const refused = new Map<PeerDecision, PeerDecision>()
  for (const claim of claims.toSorted((one, other) => one.lease.createdRevision - other.lease.createdRevision)) {
    const older = settled.add(claim)
    if (older !== undefined) refused.set(claim, refusal(claim, older))
  }
  return decisions.map((decision) => refused.get(decision) ?? decision)
}

function refusal({ lease, peer }: Claim, { lease: older, peer: owner }: Claim): PeerDecision {
  const what = peer.mac !== undefined && peer.mac === owner.mac ? 'hardware address' : 'subnet'
  const reason = `its ${what} belongs to ${older.publicIpText}, whose lease ${older.subnetText} is older`
  return { kind: 'refused', lease, cause: 'claimed', reason }
}

/** An index of the subnets and MAC addresses in use. `add` records a lease, or returns the earlier conflicting one. */
function createClaimBook(all: readonly Claim[]): { readonly add: (claim: Claim) => Claim | undefined } {
  // Two prefixes are either nested or disjoint, so one lookup for each prefix length finds all overlaps.
  const lengths = [...new Set(all.flatMap(({ lease }) => lease.subnet.v4?.length ?? []))]
  const bySubnet = new Map<number, Claim>()
  const inside = new Map<number, Claim[]>()
  const byMac = new Map<string, Claim>()
  return {
    add(claim) {
      const { lease, peer } = claim
      const net = lease.subnet.v4
      if (net === undefined) return undefined
      const sameMac = peer.mac === undefined ? undefined : byMac.get(peer.mac)
      if (sameMac !== undefined && sameMac.peer.publicIp !== peer.publicIp) return sameMac
      const wider = lengths.filter((length) => length < net.length)
      const overlapping = [
        ...wider.flatMap((length) => bySubnet.get(prefixOf(net, length)) ?? []),
        ...(inside.get(prefixOf(net, net.length)) ?? []),
      ]
      // Two leases of the same machine do not conflict; they occur when its subnet length changes.
      const rival = overlapping.find((other) => other.peer.publicIp !== peer.publicIp || other.peer.mac !== peer.mac)
      if (rival !== undefined) return rival
      bySubnet.set(prefixOf(net, net.length), claim)
      if (peer.mac !== undefined) byMac.set(peer.mac, claim)
      for (const length of wider) getOrCreate(inside, prefixOf(net, length), () => []).push(claim)
      return undefined
    },
  }
}

/** A map key for the enclosing prefix of the given length. */
const prefixOf = ({ ip }: Net4, length: number): number => Math.floor(ip / 2 ** (32 - length)) * 64 + length

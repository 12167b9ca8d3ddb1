/** Authorizes the store requests of clients that have an agent certificate, with the rules and the quota of `@cluster/auth`. */
import { type AgentRight, createAgentQuota, decideForAgent, type StoreRequest } from '@cluster/auth'
import type { HttpPeer } from '@cluster/http'
import { type ByteString, byteStringOf, type Clock, textOf } from '@cluster/prelude'
import { formatIp4, parseAttributes } from '@cluster/subnet'
import type { TrustAuditEntry } from './audit.ts'

export type AgentGateOptions = {
  /** What an agent may read and write: `agentRights` of `@cluster/fleet`. */
  readonly rights: readonly AgentRight[]
  /** The key prefixes of fleet's registry and of the overlay network. */
  readonly fleetPrefix: string
  readonly overlayPrefix: string
  readonly clock: Clock
  /** Receives each denied request. */
  readonly audit?: ((entry: TrustAuditEntry) => void) | undefined
}

/** Returns the rule that denies a request, or undefined to allow it. `valueAt` reads the store. */
type Authorize = (request: StoreRequest, valueAt: (key: ByteString) => ByteString | undefined) => string | undefined

/**
 * Creates the store's per-client authorization hook (`gate` of `@cluster/kv-server`). It returns undefined for
 * non-agents.
 */
export function createAgentGate({ rights, fleetPrefix, overlayPrefix, clock, audit }: AgentGateOptions) {
  const fleet = byteStringOf(fleetPrefix)
  const quota = createAgentQuota()
  return ({ peer, method }: { readonly peer: HttpPeer; readonly method: string }): Authorize | undefined => {
    if (peer.kind !== 'tcp' || peer.certificate?.role?.role !== 'agent') return undefined
    const { role, addresses = [] } = peer.certificate
    // Use the same parser as the other machines: the JSON may repeat the address field, or spell its name in another case.
    const isOwnLease = (value: string): boolean => {
      const lease = parseAttributes(textOf(value))
      return lease !== undefined && addresses.includes(formatIp4(lease.publicIp))
    }
    return (request, valueAt) => {
      const facts = { machine: byteStringOf(role.holder), fleet, overlay: overlayPrefix, valueAt, isOwnLease }
      const right = decideForAgent(rights, request, facts)
      const { kind, rule } = right.kind === 'allow' ? quota(request, facts, clock.monotonicMs()) : right
      if (kind === 'allow') return undefined
      const path = textOf(request.kind === 'route' ? request.path : `/v2/keys${request.key}`)
      audit?.({ user: `fleetd on ${role.holder}`, address: peer.address, method, path, status: 401, rule })
      return rule
    }
  }
}

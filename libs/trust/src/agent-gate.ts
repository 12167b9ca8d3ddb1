/** Authorizes the store requests of clients that have an agent certificate, with the rules and the quota of `@cluster/auth`. */
import {
  type AgentStorePermission,
  authorizeAgentRequest,
  createAgentStorageQuota,
  type StoreRequest,
} from '@cluster/auth'
import type { HttpPeer } from '@cluster/http'
import { type ByteString, byteStringOf, type Clock, decodeUtf8ByteString } from '@cluster/prelude'
import { formatIp4, parseLeaseAttributes } from '@cluster/subnet'
import type { TrustAuditEntry } from './audit.ts'

export type AgentAuthorizerOptions = {
  /** What an agent may read and write: `agentRights` of `@cluster/fleet`. */
  readonly rights: readonly AgentStorePermission[]
  /** The key prefixes of fleet's registry and of the overlay network. */
  readonly fleetPrefix: string
  readonly overlayPrefix: string
  readonly clock: Clock
  /** Receives each denied request. */
  readonly audit?: ((entry: TrustAuditEntry) => void) | undefined
}

/** Returns the rule that denies a request, or undefined to allow it. `valueAt` reads the store. */
type Authorize = (request: StoreRequest, valueAt: (key: ByteString) => ByteString | undefined) => string | undefined

/** Creates the store's authorization hook (`gate` of `@cluster/kv-server`), which restricts only agents. */
export function createAgentAuthorizer({ rights, fleetPrefix, overlayPrefix, clock, audit }: AgentAuthorizerOptions) {
  const fleet = byteStringOf(fleetPrefix)
  const quota = createAgentStorageQuota()
  return ({ peer, method }: { readonly peer: HttpPeer; readonly method: string }): Authorize | undefined => {
    if (peer.kind !== 'tcp' || peer.certificate?.role?.role !== 'agent') return undefined
    const { role, addresses = [] } = peer.certificate
    // Parse flannel's lease as its readers do: the JSON may repeat the address field, or vary its case.
    const isOwnLease = (value: string): boolean => {
      const lease = parseLeaseAttributes(decodeUtf8ByteString(value))
      return lease !== undefined && addresses.includes(formatIp4(lease.publicIp))
    }
    return (request, valueAt) => {
      const facts = { machine: byteStringOf(role.holder), fleet, overlay: overlayPrefix, valueAt, isOwnLease }
      const right = authorizeAgentRequest(rights, request, facts)
      const { kind, rule } = right.kind === 'allow' ? quota(request, facts, clock.monotonicMs()) : right
      if (kind === 'allow') return undefined
      const path = decodeUtf8ByteString(request.kind === 'route' ? request.path : `/v2/keys${request.key}`)
      audit?.({ user: `fleetd on ${role.holder}`, address: peer.address, method, path, status: 401, rule })
      return rule
    }
  }
}
